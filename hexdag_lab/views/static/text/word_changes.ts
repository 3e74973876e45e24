// Compares two texts by words. Both can be read whole from the result.

import { diffArrays } from "diff";

/** A piece of both texts. It is unchanged if `before` equals `after`. */
export type Piece = { before: string; after: string };

// An amount, an id or an address is one word. So is each Chinese or Japanese character.
const WORD = /[\u2e80-\u9fff]|(?:(?![\u2e80-\u9fff])[\p{L}\p{M}\p{N}_]|[-.,:/@'’](?=[\p{L}\p{N}]))+|\s+|./gsu;
const SMALL_GAP = /^[^\p{L}\p{N}\n]{0,3}$/u;
const MAX_EDITS = 2000; // words; of more, the text is as good as new

export const isChanged = (piece: Piece) => piece.before !== piece.after;

export function wordChanges(before: string, after: string): Piece[] {
  const wordsOf = (text: string) => [...(text.match(WORD) ?? [])];
  const changes = diffArrays(wordsOf(before), wordsOf(after), { maxEditLength: MAX_EDITS });
  if (!changes) return [{ before, after }];
  const pieces: Piece[] = [];
  for (const [index, { value, added, removed }] of changes.entries()) {
    const text = value.join("");
    const piece = { before: added ? "" : text, after: removed ? "" : text };
    const last = pieces.at(-1);
    // A blank or a comma does not part a phrase. Old and new words would otherwise alternate.
    const isGap = SMALL_GAP.test(text) && index < changes.length - 1;
    if (last && isChanged(last) && (isChanged(piece) || isGap)) {
      last.before += piece.before;
      last.after += piece.after;
    } else {
      pieces.push(piece);
    }
  }
  return pieces;
}
