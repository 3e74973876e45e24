// Scores as people read them.

/** Five significant digits, and all those before the point: "44,238", "0.91237", "3.1e-7". */
export function score(value: number): string {
  const size = Math.abs(value);
  const text =
    size !== 0 && (size < 1e-4 || size >= 1e12)
      ? Number(size.toPrecision(4)).toExponential()
      : size.toLocaleString("en", size >= 1000 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 5 });
  return value < 0 ? `−${text}` : text;
}

/** A difference, with its sign. It has no more decimals than the score `of`, unless it would then be 0. */
export function signed(value: number, of = 0): string {
  const decimals = Math.abs(of) >= 1000 ? 0 : 4 - Math.floor(Math.log10(Math.abs(of)));
  const rounded = decimals <= 20 ? Number(value.toFixed(decimals)) || Number(value.toPrecision(2)) : value;
  return (value > 0 ? "+" : "") + score(rounded);
}

/** The relative change: "−38 %"; empty from 0. */
export function percent(before: number, after: number): string {
  return before ? `${signed(Number(((100 * (after - before)) / Math.abs(before)).toPrecision(2)))} %` : "";
}

/** The class for a difference of scores: "ok" if it is an improvement. */
export function toneOf(change: number, best: "min" | "max"): string {
  return change === 0 ? "dim" : change < 0 === (best === "min") ? "ok" : "bad";
}

/** "1 line", "2,000 lines". */
export const counted = (count: number, noun: string) =>
  `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
