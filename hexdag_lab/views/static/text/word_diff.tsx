// A whole text, with the removed words struck out and the added ones marked.

import { useMemo } from "preact/hooks";
import { isChanged, type Piece, wordChanges } from "./word_changes.ts";

/** With `only`, it shows one of the two texts. */
export function WordDiff({ before, after, only }: Piece & { only?: keyof Piece }) {
  const pieces = useMemo(() => wordChanges(before, after), [before, after]);
  return (
    <span class="word-diff">
      {pieces.map((piece) => (isChanged(piece) ? <Replaced {...piece} only={only} /> : piece.after))}
    </span>
  );
}

function Replaced({ before, after, only }: Piece & { only: keyof Piece | undefined }) {
  return (
    <>
      {before && only !== "after" && <del>{before}</del>}
      {after && only !== "before" && <ins>{after}</ins>}
    </>
  );
}
