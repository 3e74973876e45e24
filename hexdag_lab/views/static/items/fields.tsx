// The fields of a value, with what the changed ones were.

import type { ItemField } from "../messages.d.ts";

export function Change({ text, before }: { text: string; before: string | null | undefined }) {
  if (before === null || before === undefined) return <span>{text}</span>;
  return (
    <>
      {before && <del>{before}</del>} {text && <ins>{text}</ins>}
    </>
  );
}

const LONG_TEXT = 400; // characters; such a field may scroll, so the keyboard must reach it

export function Fields({ of }: { of: ItemField[] }) {
  return (
    <div class="item-fields">
      {of.map(({ name, text, before }) => (
        <>
          {name && <span class="dim">{name}</span>}
          <div class={name ? "" : "unnamed"} tabIndex={text.length > LONG_TEXT ? 0 : undefined}>
            <Change text={text} before={before} />
          </div>
        </>
      ))}
    </div>
  );
}
