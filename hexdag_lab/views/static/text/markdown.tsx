// Text of models and users as Markdown. It has no HTML, loads nothing, and links only to the web and to mail.

import MarkdownIt from "markdown-it";
import { useMemo } from "preact/hooks";
import { htmlWithMarks } from "./unsupported.tsx";

const MAX_PARSED = 200_000; // characters; a longer text would freeze the page, so it stays plain
const SAFE_LINK = /^(https?:\/\/|mailto:)/i;
const PRODUCT = /(?<=[\w)])\*{1,2}(?=[\w(])/y;

// A definition such as `[note]: text` would vanish, as would the backslashes of formulas and paths.
// `&#x202e;` would turn the line around.
const parser = new MarkdownIt({ html: false, breaks: true }).disable(["reference", "escape", "entity"]);
const { escapeHtml } = parser.utils;
parser.validateLink = (address) => SAFE_LINK.test(address);

// As emphasis, 2*3*4 would read 234.
parser.inline.ruler.before("emphasis", "product", (state, isSilent) => {
  PRODUCT.lastIndex = state.pos;
  const stars = PRODUCT.exec(state.src)?.[0];
  if (!stars) return false;
  if (!isSilent) state.pending += stars;
  state.pos += stars.length;
  return true;
});

function openingOfLink(address: unknown): string {
  const escaped = escapeHtml(String(address));
  return `<a href="${escaped}" title="${escaped}" target="_blank" rel="noopener noreferrer nofollow">`;
}

parser.renderer.rules.link_open = (tokens, index) => openingOfLink(tokens[index]?.attrGet("href"));

// Loading an image would send whatever a model has put into its address.
parser.renderer.rules.image = (tokens, index) => {
  const image = tokens[index];
  const label = image?.content ? `image: ${image.content}` : "image";
  return `${openingOfLink(image?.attrGet("src"))}[${escapeHtml(label)}]</a>`;
};

// Each block finds its own direction, so that Arabic and English can share a text.
parser.core.ruler.push("direction", ({ tokens }) => {
  for (const token of tokens) {
    if (token.level === 0 && token.nesting === 1) token.attrSet("dir", "auto");
  }
});

parser.renderer.rules.table_open = () => '<table tabindex="0">'; // it may scroll

/** `unsupported` has the numbers to mark. */
export function Markdown({ text, unsupported = [] }: { text: string; unsupported?: string[] | undefined }) {
  const render = () => (text.length > MAX_PARSED ? null : htmlWithMarks(parser.render(text), unsupported));
  const html = useMemo(render, [text, unsupported.join("\n")]);
  if (html === null)
    return (
      <div class="markdown unparsed" dir="auto">
        {text}
      </div>
    );
  return <div class="markdown" dangerouslySetInnerHTML={{ __html: html }} />;
}
