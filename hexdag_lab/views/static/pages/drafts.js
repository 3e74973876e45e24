// A draft with its conflicts, on the page Drafts and in a cell.

import { html } from "htm/preact";
import { useState } from "preact/hooks";
import { Chip, Empty } from "../workbench/parts.js";
import { DecidingButton } from "../review/deciding_button.tsx";
import { Diff } from "../review/diff.tsx";
import { Sheet } from "../table/sheet.tsx";
import { ChangeGraph } from "../graph/graph.tsx";

/** @import { ConflictSide, DraftConflict, DraftContent, DraftFailure, DraftsPage } from "../messages" */
/** @import { Acts } from "./actions" */
/** @typedef {(draft: string, conflict: string, choice: number) => void} Choose */

/** @param {ConflictSide} side */
function wish({ by, text, shown, ago }) {
  return html`<p><b>${by}</b> ${text} ${shown && html`<${Chip} text="shown" />`} <span class="dim">${ago}</span></p>`;
}

/** @param {{ conflict: DraftConflict, choose?: (choice: number) => void }} props */
function Conflict({ conflict: { id, title, kind, text, sides, choices }, choose }) {
  return html`<article class="conflict" aria-label=${`Conflict: ${title}`}>
    <h4>${title} <${Chip} tone="needs" text=${kind} /></h4>
    <p class="dim">${text}</p>
    ${sides.map(wish)}
    ${choices.map(
      ({ label, diff }) =>
        diff &&
        html`<h4>${label}</h4>
          <${Diff} of=${diff} />`,
    )}
    <p class="acts">
      ${choose ? choices.map(({ label }, k) => html`<${DecidingButton} about=${`${id} ${label}`} onClick=${() => choose(k)}>${label}<//>`) : html`<span class="dim">Sign in as a member to settle it.</span>`}
    </p>
  </article>`;
}

/** @param {{ draft: DraftContent | DraftFailure, choose?: Choose }} props */
export function Draft({ draft, choose }) {
  if ("error" in draft) {
    return html`<section class="draft">
      <h3>${draft.name}</h3>
      <p class="bad">${draft.error}</p>
    </section>`;
  }
  /** @param {DraftConflict} each */
  const conflict = (each) =>
    html`<${Conflict} key=${each.id} conflict=${each} choose=${choose?.bind(null, draft.name, each.id)} />`;
  return html`<section class="draft">
    <h3>${draft.name}</h3>
    <p class="dim">${draft.summary}</p>
    ${draft.conflicts.map(conflict)} ${draft.picture && html`<${ChangeGraph} picture=${draft.picture} />`}
    <${Sheet} label="Copies" ...${draft.copies} />
    <${Sheet} label="Latest changes" ...${draft.changes} />
  </section>`;
}

/** @param {{ data: DraftsPage, acts?: Acts }} props */
export function Drafts({ data: { drafts }, acts }) {
  const [said, say] = useState("");
  /** @type {Choose | undefined} */
  const choose = acts && ((draft, conflict, choice) => void acts({ act: "choose", draft, conflict, choice }).then(say));
  return html`<main class="page">
    <h2>Drafts</h2>
    ${drafts.length === 0 && html`<${Empty}>No drafts yet. Create one with lab.draft(name, of=run).<//>`}
    ${said && html`<p role="status" class="bad">${said}</p>`}
    ${drafts.map((draft) => html`<${Draft} key=${draft.name} draft=${draft} choose=${choose} />`)}
  </main>`;
}
