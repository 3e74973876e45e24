// The fields of a value, with what the changed ones were.

import { useState } from "preact/hooks";
import type { ItemField } from "../messages.d.ts";
import { WordDiff } from "../text/word_diff.tsx";

export function Change({ text, before }: { text: string; before: string | null | undefined }) {
  if (before === null || before === undefined) return <span>{text}</span>;
  return (
    <>
      {before && <del>{before}</del>} {text && <ins>{text}</ins>}
    </>
  );
}

const MAX_CHARACTERS = 300; // of a folded field, so that the conversation below it stays in sight
const MAX_LINES = 4;

const folded = (text: string, most: number) => {
  const beginning = text.slice(0, most).split("\n", MAX_LINES).join("\n");
  return beginning === text ? text : `${beginning}…`;
};

export function Fields({ of, most = MAX_CHARACTERS }: { of: ItemField[]; most?: number | undefined }) {
  return (
    <div class="item-fields">
      {of.map((field) => (
        <Field {...field} most={most} />
      ))}
    </div>
  );
}

function Field({ name, text, before, most }: ItemField & { most: number }) {
  const [isWhole, setWhole] = useState(false);
  const short = folded(text, most);
  const isLong = before === null && short !== text; // a fold could hide the changed words
  return (
    <>
      {name && <span class="dim">{name}</span>}
      <div class={name ? "" : "unnamed"}>
        {before === null ? <span>{isWhole ? text : short}</span> : <WordDiff before={before} after={text} />}{" "}
        {isLong && (
          <button type="button" class="link" aria-expanded={isWhole} onClick={() => setWhole(!isWhole)}>
            {isWhole ? "Show less" : "Show all"}
          </button>
        )}
      </div>
    </>
  );
}
