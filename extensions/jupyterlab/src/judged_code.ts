// Tells from a notebook's code whether *Check this notebook* and *Improve this notebook* apply to it.

export type VerbName = "check" | "improve";

/** The words of `_MAY_SCORE` in judge/plain_files/source/living_graph.py, and those with which prompts are graded. */
const MAY_SCORE = /fit|train|predict|score|eval|valid|error|loss|accura|correct|metric|prompt|\.mean\(/i;
const OPENS_LAB = /\b(hx|hexdag_lab)\.Lab\(/;

/** Whether code has a call without a file, at the start of a line or of an assignment. */
export const calls = (code: string, name: VerbName) =>
  new RegExp(String.raw`^(\w+\s*=\s*)?(hx|hexdag_lab)\.${name}\(\s*(\)|(?!file\b)\w+\s*=)`, "m").test(code);

/** A notebook that opens a lab is scored by its nodes, and `run.improve` studies those. */
export function mayBeJudged(code: string): boolean {
  if (calls(code, "check") || calls(code, "improve")) return true;
  return MAY_SCORE.test(code) && !OPENS_LAB.test(code);
}
