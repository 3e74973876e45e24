// Numbers as people read them. The server decides on the digits of a study's scores: core/evidence/digits.py.

/** A number on an axis, with five significant digits and all those before the point: "44,238", "0.91237", "3.1e-7". */
export function score(value: number): string {
  const size = Math.abs(value);
  const text =
    size !== 0 && (size < 1e-4 || size >= 1e8)
      ? Number(size.toPrecision(4)).toExponential()
      : size.toLocaleString("en", size >= 1000 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 5 });
  return value < 0 ? `−${text}` : text;
}

/** A number from the server, with a minus sign in place of its hyphen. */
export const typeset = (text: string) => text.replace(/^-/, "−");

/** "lower is better". */
export const whichIsBetter = (best: "min" | "max") => `${best === "min" ? "lower" : "higher"} is better`;

/** The class for a difference of scores: "ok" if it is an improvement. */
export function toneOf(change: number, best: "min" | "max"): string {
  return change === 0 ? "dim" : change < 0 === (best === "min") ? "ok" : "bad";
}

/** "1 line", "2,000 lines". */
export const counted = (count: number, noun: string) =>
  `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
