// A run's waves side by side, each with its name, its progress and its first nodes. The data is views/model/waves.py.

import { html } from "htm/preact";
import { useEffect, useRef } from "preact/hooks";
import { STATE_SIGNS, STATE_WORDS } from "../workbench/parts.js";

/**
 * @typedef {keyof typeof STATE_WORDS} State
 * @typedef {object} Wave
 * @property {number} number
 * @property {string} name
 * @property {number} total
 * @property {number} done
 * @property {number} running
 * @property {number} failed
 * @property {[string, State][]} nodes
 * @property {Record<string, string>} maps
 * @property {Record<string, string>} cases
 * @typedef {{ count: number, current: number, shown: Wave[] }} Waves
 */

/** @param {{ wave: Wave, current: boolean, selected: string, select: (node: string) => void }} props */
function Wave({ wave, current, selected, select }) {
  const { number, name, total, done, running, failed, nodes } = wave;
  const maps = new Map(Object.entries({ ...wave.maps, ...wave.cases }));
  const hasStages = Object.keys(wave.cases).length > 0; // which are never done
  const progress = [`${done} of ${total} done`, running && `${running} running`, failed && `${failed} failed`];
  const text = hasStages ? "for each case" : progress.filter(Boolean).join(" · ");
  /** @param {[string, State]} node */
  const button = ([node, state]) =>
    html`<button
      type="button"
      key=${node}
      class=${state.toLowerCase()}
      aria-pressed=${String(node === selected)}
      title=${`${node}: ${STATE_WORDS[state]}`}
      onClick=${() => select(node === selected ? "" : node)}
    >
      <span role="img" aria-label=${STATE_WORDS[state]}>${STATE_SIGNS[state]}</span> ${node}
      ${maps.has(node) && html`<small class="dim">${maps.get(node)}</small>`}
    </button>`;
  return html`<li aria-current=${current ? "step" : undefined}>
    <h4 title=${name}><span class="dim">Wave ${number}</span> ${name}</h4>
    <div
      class="progress"
      role="progressbar"
      aria-label=${`Wave ${number}`}
      aria-valuemax=${total}
      aria-valuenow=${done}
      aria-valuetext=${text}
    >
      ${Object.entries({ done, running, failed }).map(
        ([kind, count]) => html`<i key=${kind} class=${kind} style=${{ width: `${(100 * count) / total}%` }} />`,
      )}
    </div>
    <p class="dim">${text}</p>
    ${nodes.map(button)}
    ${total > nodes.length && html`<p class="dim">and ${(total - nodes.length).toLocaleString("en")} more</p>`}
  </li>`;
}

/** @param {{ waves: Waves, selected: string, select: (node: string) => void }} props */
export function WaveList({ waves, selected, select }) {
  const list = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => {
    const current = list.current?.querySelector("[aria-current]");
    // Not `scrollIntoView`, which would move the user's page too.
    if (current instanceof HTMLElement) list.current?.scrollTo({ left: current.offsetLeft - current.offsetWidth / 2 });
  }, [waves.current]);
  const first = waves.shown[0]?.number ?? 1;
  return html`<ol class="waves" aria-label="Waves" ref=${list}>
      ${waves.shown.map(
        (wave) =>
          html`<${Wave}
            key=${wave.number}
            wave=${wave}
            current=${wave.number === waves.current}
            selected=${selected}
            select=${select}
          />`,
      )}
    </ol>
    ${
      waves.shown.length < waves.count &&
      html`<p class="dim">Waves ${first} to ${first + waves.shown.length - 1} of ${waves.count}</p>`
    }`;
}
