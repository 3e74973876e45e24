// Marks the numbers of a text that are in no result. views/render/finding.py has the same rule.

export const NOT_IN_RESULT = "not in the result";

const TAG = /(<[^>]*>)/;

/** Splits a text so that every second piece is one of the numbers. "19" is no part of "2019" or of "19.5". */
function split(text: string, numbers: string[]): string[] {
  if (!numbers.length) return [text];
  const longestFirst = [...numbers].sort((one, other) => other.length - one.length);
  const patterns = longestFirst.map((number) => number.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  return text.split(new RegExp(`(?<![A-Za-z\\p{Nd}]|\\p{Nd}[.,])(${patterns.join("|")})(?![.,]?\\p{Nd})`, "u"));
}

export const withMarks = (text: string, numbers: string[]) =>
  split(text, numbers).map((piece, place) =>
    place % 2 ? (
      <mark class="unsupported" title={NOT_IN_RESULT}>
        {piece}
      </mark>
    ) : (
      piece
    ),
  );

/** `html` is our own, so each "<" in it begins a tag. */
export function htmlWithMarks(html: string, numbers: string[]): string {
  const mark = (piece: string, place: number) =>
    place % 2 ? `<mark class="unsupported" title="${NOT_IN_RESULT}">${piece}</mark>` : piece;
  const pieces = html.split(TAG).map((piece, place) => (place % 2 ? piece : split(piece, numbers).map(mark).join("")));
  return pieces.join("");
}
