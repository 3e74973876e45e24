// What can be done with a node. Each action is a proposal, which the run's policy decides.

import { useState } from "preact/hooks";
import type { Acts } from "../pages/actions.d.ts";
import { Said } from "../review/controls.tsx";
import { useAction } from "../review/hooks.ts";
import { duration } from "../workbench/format.js";
import { Twice } from "../workbench/parts.js";
import type { MapProgress, NodeData } from "./data.d.ts";

type Form = "params" | "value" | "remove" | "";
type FieldProps = { label: string; value: string; set: (text: string) => void; placeholder?: string };

const MAX_NAMED = 12;

const Field = ({ label, value, set, placeholder }: FieldProps) => (
  <label>
    {label} <input {...{ value, placeholder }} aria-label={label} onInput={(event) => set(event.currentTarget.value)} />
  </label>
);

const items = (count: number, kind = "") => `${count.toLocaleString("en")} ${kind}${count === 1 ? "item" : "items"}`;

/** A retry keeps the items of a map that have a result. */
function retryLabel(map: MapProgress | null): string {
  if (!map?.total) return "Run again";
  const left = map.total - map.done;
  if (left === 0) return "Run again";
  return `Retry ${items(left, left === map.failed ? "failed " : "unfinished ")}`;
}

function whatRemovalDoes({ below, needed_by: others }: NodeData): string {
  if (!below.length) return "No node reads it.";
  const readers = below.filter((name) => !others.includes(name));
  const rest = others.length > MAX_NAMED ? ` and ${others.length - MAX_NAMED} more` : "";
  const sentences = [
    others.length > 0 &&
      `This also removes what cannot run without it: ${others.slice(0, MAX_NAMED).join(", ")}${rest}.`,
    readers.length > 0 && `${readers.join(", ")} will no longer get its result.`,
  ];
  return sentences.filter(Boolean).join(" ");
}

export function Actions({ node: data, acts }: { node: NodeData; acts: Acts }) {
  const { said, say, busy, send } = useAction(acts);
  const [form, setForm] = useState<Form>("");
  const [reason, setReason] = useState("");
  const [value, setValue] = useState("");
  const [edits, setEdits] = useState<Record<string, string>>({});
  const { node, state, map, needed_by: others } = data;
  const params = { ...data.params, ...edits };
  /** What was typed for one action must not come back in the next, when the node may have other values. */
  const showForm = (name: Form) => {
    setForm(name);
    setEdits({});
    setValue("");
    setReason("");
  };
  const hasParams = Object.keys(data.params).length > 0;
  const hasStopped = state === "FAILED" || state === "CANCELLED";
  const isDone = state === "SUCCEEDED";
  const submit = (action: Parameters<Acts>[0]) => async (event?: Event) => {
    event?.preventDefault();
    const isDoubleClick = event instanceof MouseEvent && event.detail > 1;
    if (busy || isDoubleClick) return;
    if (!(await send(action))) showForm("");
  };
  const opener = (name: Form, text: string) => {
    const toggle = () => {
      say("");
      showForm(form === name ? "" : name);
    };
    return (
      <button type="button" aria-expanded={form === name} onClick={toggle}>
        {text}
      </button>
    );
  };
  return (
    <footer>
      {form === "params" && (
        <form onSubmit={submit({ act: "change", node, params: edits, reason })}>
          {Object.entries(params).map(([key, text]) => (
            <Field key={key} label={key} value={text} set={(typed) => setEdits({ ...edits, [key]: typed })} />
          ))}
          <button class="primary">Run with these</button>
        </form>
      )}
      {form === "value" && (
        <form onSubmit={submit({ act: "set", node, value, reason })}>
          <Field label="Result, as a Python literal" value={value} set={setValue} placeholder="0.5" />
          <button class="primary">Set it</button>
        </form>
      )}
      {form === "remove" && (
        <form onSubmit={submit({ act: "remove", node, others, reason })}>
          <p>{whatRemovalDoes(data)}</p>
          <button class="danger">Propose to remove {others.length ? `these ${others.length + 1} nodes` : "it"}</button>
        </form>
      )}
      {form && (
        <input
          class="reason"
          placeholder="reason"
          aria-label="Reason"
          value={reason}
          onInput={(event) => setReason(event.currentTarget.value)}
        />
      )}
      {hasStopped && (
        <button type="button" class="primary" onClick={submit({ act: "retry", node })}>
          {retryLabel(map)}
        </button>
      )}
      {(isDone || (hasStopped && Boolean(map?.done))) && (
        <Twice
          label={map ? "Run all items again" : "Run again"}
          again={map?.total ? `Run ${items(map.total)} again?` : `Run ${duration(data.seconds)} of work again?`}
          act={submit({ act: "rerun", node })}
        />
      )}
      {hasParams && opener("params", "Change parameters…")}
      {(isDone || hasStopped) && opener("value", "Set result…")}
      {opener("remove", "Remove…")}
      {hasStopped && !data.task && !data.finding && (
        <p class="dim">
          To change its code, edit the function {data.function} and{" "}
          {data.follows_cell ? "run its cell" : `call reload(${data.function}) on this run`}.
        </p>
      )}
      <Said text={said} />
    </footer>
  );
}
