// The time of a run with its versions as marks: drag to look at an earlier moment, click a version to see it.

import { html } from "htm/preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { clock } from "../workbench/format.js";

/** @typedef {{ number: number, at: number }} Version */
/** @typedef {{ x: number, versions: Version[] }} Mark */
/** @typedef {{ time: [number, number], past: number | null, version: number, versions: Version[], resting: boolean }} Run */

const STEPS = 1000;
const THUMB = 10; // pixels between the end of the slider and the middle of its thumb
const APART = 64; // pixels between two marks: room for "v120–135"

/**
 * Places versions on a scale that is `width` pixels wide. Those that would touch share one mark.
 * @param {Version[]} versions
 * @param {[number, number]} time
 * @param {number} width
 */
function marksOf(versions, [first, last], width) {
  /** @type {Mark[]} */
  const marks = [];
  for (const version of versions) {
    const x = THUMB + ((width - 2 * THUMB) * Math.max(0, version.at - first)) / (last - first);
    const before = marks.at(-1);
    if (before && x - before.x < APART) before.versions.push(version);
    else marks.push({ x, versions: [version] });
  }
  return marks;
}

/**
 * A mark of several versions steps through them, one with each click.
 * @param {{ mark: Mark, run: Run, go: (change: { past: number | null }) => void }} props
 */
function VersionMark({ mark: { x, versions }, run, go }) {
  const shown = run.past === null ? -1 : versions.findIndex(({ number }) => number === run.version);
  const next = versions[(shown + 1) % versions.length];
  if (!next) return null;
  const text = `v${versions[0]?.number}${versions.length > 1 ? `–${versions.at(-1)?.number}` : ""}`;
  const isLatest = run.past === null && next.number === run.version;
  return html`<button
    type="button"
    class="version"
    style=${{ left: `${x}px` }}
    title=${`Look at version ${next.number}, ${clock(next.at)}`}
    onClick=${() => go({ past: isLatest ? null : next.at })}
  >
    <span>${text}</span>
  </button>`;
}

/** @param {{ run: Run, go: (change: { past: number | null }) => void }} props */
export function Moments({ run, go }) {
  const scale = useRef(/** @type {HTMLElement | null} */ (null));
  const [width, setWidth] = useState(0);
  const [first, last] = run.time;
  const hasLength = last > first;
  useLayoutEffect(() => {
    const resized = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 0));
    if (scale.current) resized.observe(scale.current);
    return () => resized.disconnect();
  }, [hasLength]);
  if (!hasLength) return null;
  /** @param {Event & { currentTarget: HTMLInputElement }} event */
  const slide = ({ currentTarget: { valueAsNumber: step } }) =>
    go({ past: step >= STEPS ? null : first + (step / STEPS) * (last - first) });
  const marks = width ? marksOf(run.versions, run.time, width) : [];
  const until = run.past ? clock(run.past) : run.resting ? clock(last) : "now";
  return html`<div class="moments">
    <div class="scale" ref=${scale}>
      <input
        type="range"
        min="0"
        max=${STEPS}
        value=${Math.round((((run.past ?? last) - first) / (last - first)) * STEPS)}
        aria-label="Time"
        aria-valuetext=${run.past ? `as of ${clock(run.past)}` : "now"}
        onInput=${slide}
      />
      ${marks.map((mark) => html`<${VersionMark} key=${mark.versions[0]?.number} mark=${mark} run=${run} go=${go} />`)}
    </div>
    <span class="dim period">
      <span>${clock(first)} – ${until}</span>
      <span class="reserved extra">${clock(first)} – ${clock(last)}</span>
    </span>
    <button type="button" class=${run.past ? "primary" : "primary reserved extra"} onClick=${() => go({ past: null })}>
      Back to now
    </button>
  </div>`;
}
