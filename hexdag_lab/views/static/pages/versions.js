// Two versions of a run, with what differs between them in one picture.

import { html } from "htm/preact";
import { ChangeGraph } from "../graph/graph.tsx";

/** @typedef {import("../messages.d.ts").GraphPicture} Picture */
/** @typedef {{ sides: { number: number, about: string }[], picture: Picture | null, cost: string }} VersionPair */

/** @param {{ text: string }} props */
export function PassCost({ text }) {
  return text ? html`<p><b>Calls of models:</b> ${text.replace("->", "→")}</p>` : null;
}

/** @param {{ pair: VersionPair }} props */
export function VersionGraph({ pair }) {
  const side = (/** @type {VersionPair["sides"][number]} */ { number, about }) =>
    html`<p><b>v${number}</b> <span class="dim">${about}</span></p>`;
  return html`<div class="version-pair">
    ${pair.sides.map(side)} ${pair.picture && html`<${ChangeGraph} picture=${pair.picture} />`}
    <${PassCost} text=${pair.cost} />
  </div>`;
}
