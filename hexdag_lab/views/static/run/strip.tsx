// A graph as one row of buttons, wave by wave. It stands in for the drawing where room is short.

import { useEffect, useRef } from "preact/hooks";
import type { Outline, OutlineNode } from "../graph/outline.ts";

type Props = { outline: Outline; selected: string; select: (node: string) => void };

export function Strip({ outline, selected, select }: Props) {
  const list = useRef<HTMLOListElement>(null);
  useEffect(() => {
    // The drawing that this replaces may have had the keyboard.
    if (outline.hadFocus) list.current?.querySelector<HTMLElement>("[aria-pressed=true]")?.focus();
  }, []);
  const button = ({ name, sign, state, facts }: OutlineNode) => (
    <button
      type="button"
      key={name}
      data-state={state}
      aria-label={`${name}: ${[state, ...facts].join(", ")}`}
      aria-pressed={name === selected}
      title={state}
      onClick={() => select(name === selected ? "" : name)}
    >
      <i>{sign}</i> <b>{name}</b> <span class="dim">{facts.join(" · ")}</span>
    </button>
  );
  return (
    <ol class="node-strip" aria-label="Nodes by wave" ref={list}>
      {outline.waves.map((wave, k) => (
        <li key={k}>{wave.map(button)}</li>
      ))}
    </ol>
  );
}
