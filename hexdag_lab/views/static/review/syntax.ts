// Finds the keywords, strings and comments of Python. Only their positions are used, so the text cannot be altered.

import hljs from "highlight.js/lib/core";
import python from "highlight.js/lib/languages/python";
import type { Hunk, Line, Span } from "./patch.ts";

export type Token = { span: Span; kind: string };

const LONGEST_LINE = 2000; // characters; longer lines are data, and slow to highlight
const MARKUP = /<span class="hljs-(\w+)[^"]*">|<span[^>]*>|<\/span>|\n|&#?\w+;|[^<&\n]+/g;

hljs.registerLanguage("python", python);
const known = new WeakMap<Line, Token[]>();

/** Returns the tokens of a line. A string can span lines, so its whole side of the hunk is highlighted at once. */
export function tokensOf(line: Line, hunk: Hunk): Token[] {
  if (!known.has(line)) {
    const side = hunk.lines.filter(({ sign }) => sign !== (line.sign === "-" ? "+" : "-"));
    const found = highlighted(side.map(({ text }) => text));
    side.forEach((each, k) => known.set(each, found[k] ?? []));
  }
  return known.get(line) ?? [];
}

/** Returns the tokens of each line. */
export function highlighted(texts: string[]): Token[][] {
  const code = texts.map((text) => (text.length > LONGEST_LINE ? "" : text)).join("\n");
  const lines: Token[][] = [[]];
  const open: string[] = [];
  let at = 0;
  for (const [part, kind = ""] of hljs.highlight(code, { language: "python" }).value.matchAll(MARKUP)) {
    if (part === "</span>") open.pop();
    else if (part[0] === "<") open.push(kind);
    else if (part === "\n") {
      lines.push([]);
      at = 0;
    } else {
      const start = at;
      at += part[0] === "&" ? 1 : part.length;
      const inner = open.at(-1);
      if (inner) lines.at(-1)?.push({ span: [start, at], kind: inner });
    }
  }
  return lines;
}
