// A diff, whole and in the flow of the page, so that the buttons of a card come after its last line.

import { html } from "htm/preact";
import { useMemo } from "preact/hooks";

/** @typedef {{ source: string[] | null, source_key: string, unseen: string[] }} Diff */

const LONG = 60; // lines; a longer diff has a button that skips it

/**
 * Returns the class of each line. `--- a` starts a section only before `+++ b` and a hunk; else it is a removed line.
 * @param {string[]} lines
 */
function classesOf(lines) {
  /** @param {number} k */
  const starts = (k) => lines[k]?.startsWith("--- ") && lines[k + 1]?.startsWith("+++ ") && lines[k + 2]?.[0] === "@";
  return lines.map((line, k) =>
    starts(k) || starts(k - 1) ? "file" : { "+": "add", "-": "del", "@": "hunk" }[line.charAt(0)],
  );
}

/** @param {{ of: Diff }} props */
export function Source({ of: { source, unseen } }) {
  const lines = useMemo(() => {
    const classes = classesOf(source ?? []);
    const rows = source?.map((line, k) => html`<span class=${classes[k]}>${line}</span>`);
    return html`<div class="source" role="group" aria-label="Diff">${rows}</div>`;
  }, [source]);
  if (!source) return html`<p class="bad" role="alert">The diff has not arrived. Reload the page.</p>`;
  /** @param {Event & { currentTarget: Element }} event */
  const skip = (event) => event.currentTarget.nextElementSibling?.lastElementChild?.scrollIntoView({ block: "center" });
  const label = `${source.length.toLocaleString("en")} lines: go to the end`;
  return [
    source.length > LONG && html`<button type="button" class="link" onClick=${skip}>${label}</button>`,
    source.length > 0 && lines,
    unseen.map((text) => html`<p class="bad unseen">${text}</p>`),
  ];
}

/**
 * Puts back the long diffs that the server has left out because it has sent them before, and keeps the new ones.
 * @param {Map<string, string[]>} known
 * @param {unknown} data
 */
export function restoreSources(known, data) {
  if (typeof data !== "object" || data === null) return;
  if (!("source_key" in data && "source" in data)) {
    for (const value of Object.values(data)) restoreSources(known, value);
    return;
  }
  const diff = /** @type {Diff} */ (data);
  if (diff.source_key && diff.source) known.set(diff.source_key, diff.source);
  diff.source ??= known.get(diff.source_key) ?? null;
}

/**
 * Whether a key may press a card's Approve. While the end of its diff is out of sight, this scrolls towards it instead.
 * @param {Element} card
 * @param {ShadowRoot} root
 */
export function scrolledThrough(card, root) {
  const lines = [...card.querySelectorAll(".source > span")];
  /** @param {Element} line */
  const endsInSight = (line) => {
    const { left, bottom } = line.getBoundingClientRect();
    return root.elementFromPoint(left + 2, bottom - 2) === line;
  };
  const last = lines.at(-1);
  if (!last || card.classList.contains("routine") || endsInSight(last)) return true;
  const near = lines.filter((line) => Math.abs(line.getBoundingClientRect().bottom) <= innerHeight);
  const read = near.findLast(endsInSight);
  (read?.nextElementSibling ?? card).scrollIntoView({ block: "start" });
  return false;
}
