// A whole text, with the removed words struck out and the added ones marked.

import { useMemo } from "preact/hooks";
import { isChanged, type Piece, wordChanges } from "./word_changes.ts";

export function WordDiff({ before, after }: Piece) {
  const pieces = useMemo(() => wordChanges(before, after), [before, after]);
  return (
    <span class="word-diff">{pieces.map((piece) => (isChanged(piece) ? <Replaced {...piece} /> : piece.after))}</span>
  );
}

function Replaced({ before, after }: Piece) {
  return (
    <>
      {before && <del>{before}</del>}
      {after && <ins>{after}</ins>}
    </>
  );
}
