// Small parts that all screens use. Text is never parsed as markup.

import { html } from "htm/preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { DecidingButton } from "../review/deciding_button.tsx";
import { now } from "./format.js";

export const STATE_WORDS = {
  WAITING: "Waiting", READY: "Ready", RUNNING: "Running", SUSPENDED: "Suspended", SUCCEEDED: "Succeeded", FAILED: "Failed",
  CANCELLED: "Cancelled", SKIPPED: "Skipped", BLOCKED: "Blocked", INTERRUPTED: "Interrupted",
};
export const STATE_SIGNS = {
  WAITING: "○", READY: "◌", RUNNING: "▶", SUSPENDED: "‖", SUCCEEDED: "✓", FAILED: "✕", CANCELLED: "–", SKIPPED: "»", BLOCKED: "■", INTERRUPTED: "‖",
};

// Shows a part again once a second, while `on`.
export function useClock(on) {
  const [, tick] = useState(0);
  useEffect(() => {
    if (!on) return undefined;
    const timer = setInterval(() => { if (!document.hidden) tick((n) => n + 1); }, 1000);
    return () => clearInterval(timer);
  }, [on]);
}

/** @param {{ tone?: string, text: string, title?: string, onClick?: (() => void) | undefined }} props */
export const Chip = ({ tone = "", text, title, onClick }) => (onClick
  ? html`<button type="button" class=${`chip ${tone}`} title=${title} onClick=${onClick}>${text}</button>`
  : html`<span class=${`chip ${tone}`} title=${title}>${text}</span>`);

export const StateChip = ({ state }) => html`<${Chip} tone=${state.toLowerCase()} text=${`${STATE_SIGNS[state]} ${STATE_WORDS[state]}`} />`;

export const Empty = ({ children }) => html`<p class="empty">${children}</p>`;

export const NoRuns = () => html`<${Empty}>No run yet. Start one in a notebook: lab.start(dag)<//>`;

// A row of tabs; the arrow keys move between them.
export function Tabs({ names, open, pick, label, children = /** @type {unknown} */ (null) }) {
  const move = (event) => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    const tabs = [...event.currentTarget.querySelectorAll("[role=tab]")];
    const next = tabs[(tabs.findIndex((tab) => tab.ariaSelected === "true") + step + tabs.length) % tabs.length];
    next.focus();
    next.click();
  };
  return html`<div class="tabs"><div role="tablist" aria-label=${label} onKeyDown=${move}>
    ${names.map(([name, text]) => html`<button type="button" role="tab" key=${name} aria-selected=${String(name === open)}
      tabIndex=${name === open ? 0 : -1} onClick=${() => pick(name)}>${text ?? name}</button>`)}</div>${children}</div>`;
}

// A button for what cannot be undone: it asks once more. With `about`, it is a deciding button.
export function Twice({ label, again, act, ...rest }) {
  const [until, sure] = useState(0);
  const asked = until > now();
  useClock(asked);
  const [Button, guard] = rest.about ? [DecidingButton, { keepsFocus: !asked }] : ["button", {}];
  return html`<${Button} type="button" ...${rest} ...${guard} class=${`${rest.class ?? ""} ${asked ? "danger" : ""}`}
    onClick=${() => { if (asked) { sure(0); act(); } else sure(now() + 5); }}>${asked ? again : label}<//>`;
}

// Lines that nodes have printed: [node, text, stream, left out]. It stays at the end unless somebody scrolls up.
export function Lines({ lines, names = true }) {
  const at = useRef(), follows = useRef(true);
  useEffect(() => { if (follows.current && at.current) at.current.scrollTop = at.current.scrollHeight; });
  const scrolled = ({ currentTarget: e }) => { follows.current = e.scrollHeight - e.scrollTop - e.clientHeight < 30; };
  return html`<pre class="lines" tabIndex="0" ref=${at} onScroll=${scrolled}>${lines.map(([node, text, stream, left]) => html`
    ${left > 0 && html`<span class="dim">${names ? `${node} | ` : ""}… ${left.toLocaleString("en")} lines omitted${"\n"}</span>`}
    <span class="dim">${names ? `${node} | ` : ""}</span><span class=${stream === "stderr" ? "err" : ""}>${text}${"\n"}</span>`)}</pre>`;
}

export const Failure = ({ error, trace }) => html`<div class="failure"><b>${error}</b>${trace && html`<pre tabIndex="0">${trace}</pre>`}</div>`;
