// What has led to a call, in its row: what each earlier stage came to, and an agent's last words.

import { useRef, useState } from "preact/hooks";
import type { CaseLine } from "../messages.d.ts";
import { Link } from "./controls.tsx";
import { useSize } from "./hooks.ts";

export const CaseSoFar = ({ lines }: { lines: CaseLine[] }) => (
  <div class="case-so-far" role="group" aria-label="The case so far">
    {lines.map((line) => (
      <Line key={line.kind + line.name} {...line} />
    ))}
  </div>
);

function Line({ kind, name, text }: CaseLine) {
  const [isOpen, setOpen] = useState(false);
  const box = useRef<HTMLDivElement>(null);
  const size = useSize(box);
  const isCut = size !== undefined && (box.current?.scrollHeight ?? 0) > size.height + 1;
  return (
    <div data-kind={kind}>
      <span class="dim">
        <bdi>{name}</bdi>
        {kind === "words" && " said"}
      </span>
      <div ref={box} class={isOpen ? "" : "clamped"}>
        <bdi>{text}</bdi>
      </div>
      {(isCut || isOpen) && <Link act={() => setOpen(!isOpen)}>{isOpen ? "less" : "more"}</Link>}
    </div>
  );
}
