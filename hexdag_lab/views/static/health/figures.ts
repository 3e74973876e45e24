// The figures of a queue's health, in words.

import type { HealthDay } from "../messages.d.ts";
import { count } from "../node/pager.tsx";
import { duration } from "../workbench/format.js";

export type HealthRow = Omit<HealthDay, "versions" | "is_worse">;

/** Shows the cases behind a figure, such as "failed:v4". */
export type Open = (only: string) => void;

/** `figure` names the cases behind it, and `none` is said if it is always 0. */
export type Measure = {
  title: string;
  figure: string;
  value: (row: HealthRow) => number;
  spell: (value: number) => string;
  none: string;
};

export const shareOf = ({ counts }: HealthRow, figure: string) => (counts[figure] ?? 0) / (counts.cases ?? 1);

/** Only none is "0 %", and only all are "100 %". */
export function percent(share: number) {
  if (share > 0 && share < 0.01) return "< 1 %";
  return `${share < 1 ? Math.min(99, Math.round(100 * share)) : 100} %`;
}

export function dollars(amount: number) {
  if (amount === 0) return "$0";
  return `$${amount.toLocaleString("en", amount < 0.1 ? { maximumSignificantDigits: 2 } : CENTS)}`;
}

const CENTS = { minimumFractionDigits: 2, maximumFractionDigits: 2 };

export const time = (seconds: number) => (seconds > 0 && seconds < 0.1 ? "< 0.1 s" : duration(seconds));

export const dayName = ({ period }: HealthRow) =>
  new Date(period).toLocaleDateString("en", { month: "short", day: "numeric", timeZone: "UTC" });

export const MEASURES: Measure[] = [
  { title: "Cases a day", figure: "cases", value: (row) => row.counts.cases ?? 0, spell: count, none: "no cases" },
  { title: "Went wrong", figure: "wrong", value: (row) => shareOf(row, "wrong"), spell: percent, none: "none" },
  { title: "Cost of a case", figure: "cases", value: (row) => row.cost, spell: dollars, none: "no costs" },
  { title: "Waited for people", figure: "waited", value: (row) => row.waited, spell: time, none: "no waits" },
];
