// The form with which a person proposes one more node.

import { useEffect, useRef, useState } from "preact/hooks";
import type { OperationData, StepChoices } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Said } from "../review/controls.tsx";
import { useAction } from "../review/hooks.ts";

type Props = { choices: StepChoices; selected: string; acts: Acts; close: () => void };

const names = (text = "") => text.split(/[\s,]+/).filter(Boolean);

/** An operation of the catalog, or a task for an agent. */
type Step = OperationData & { agent?: string };

function stepsOf({ operations, takers }: StepChoices): Step[] {
  const params = { task: "what to do, in full sentences", title: "a few words (optional)" };
  const tasks = Object.entries(takers).map(([agent, doc]) => ({
    name: `A task for ${agent}`,
    agent,
    doc,
    params,
    inputs: [],
  }));
  return [...operations, ...tasks];
}

export function AddStep({ choices, selected, acts, close }: Props) {
  const operations = stepsOf(choices);
  const form = useRef<HTMLFormElement>(null);
  const { said, busy, send } = useAction(acts);
  const [chosen, choose] = useState("");
  const operation = operations.find(({ name }) => name === chosen) ?? operations[0];
  useEffect(() => form.current?.querySelector("select")?.focus({ preventScroll: true }), []);
  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (!form.current || !operation) return;
    const typed = Object.fromEntries(new FormData(form.current)) as Record<string, string>;
    const values = (kind: string, keys: string[]) =>
      Object.fromEntries(keys.map((key) => [key, typed[`${kind} ${key}`] ?? ""]));
    const error = await send({
      act: "add_step",
      ...(operation.agent ? { agent: operation.agent } : { operation: operation.name }),
      params: values("param", Object.keys(operation.params)),
      inputs: values("input", operation.inputs),
      after: names(typed["after"]),
      before: names(typed["before"]),
      reason: typed["reason"] ?? "",
    });
    if (!error) close();
  }
  return (
    <form class="add-step" aria-label="Add a node" ref={form} onSubmit={(event) => void submit(event)}>
      <h3>Add a node</h3>
      {operation ? (
        <div class="step-fields">
          <label>
            Node
            <select aria-label="Node" value={operation.name} onChange={(event) => choose(event.currentTarget.value)}>
              {operations.map(({ name }) => (
                <option key={name}>{name}</option>
              ))}
            </select>
          </label>
          <Arguments key={operation.name} of={operation} selected={selected} />
          <Field label="Its result goes to" name="before" list="run-nodes" placeholder="nodes (optional)" />
          <Field label="Reason" name="reason" placeholder="for the voters" />
          <p class="dim step-hint">
            {operation.agent
              ? "The agent gets the results of the nodes in After."
              : "To pass a node's result, name the node in After, or type “from” and its name into a parameter's field."}
          </p>
          <datalist id="run-nodes">
            {choices.nodes.map((name) => (
              <option key={name} value={name} />
            ))}
          </datalist>
        </div>
      ) : (
        <p>
          There is no operation or agent to choose from. Give the lab a catalog with{" "}
          <code>hx.Lab(catalog=hx.Catalog(load, fit))</code>, say what an agent <code>does=</code>, or propose your own
          function with <code>run.propose(run.dag.add_node(fit))</code>.
        </p>
      )}
      <footer>
        {said ? <Said text={said} /> : <p class="dim">{operation?.doc}</p>}
        <button type="button" onClick={close}>
          Close
        </button>
        {operation && (
          <button class="primary" disabled={busy}>
            Propose
          </button>
        )}
      </footer>
    </form>
  );
}

/** The selected node feeds the new node's first input, or else just comes before it. */
const Arguments = ({ of: { agent, params, inputs }, selected }: { of: Step; selected: string }) => (
  <>
    {Object.entries(params).map(([key, preset]) =>
      agent && key === "task" ? (
        <label key={key} class="is-long">
          Task <textarea name="param task" rows={2} placeholder={preset} />
        </label>
      ) : (
        <Field key={key} label={agent ? "Title" : key} name={`param ${key}`} placeholder={preset} />
      ),
    )}
    {inputs.map((key, k) => (
      <Field
        key={key}
        label={`${key} from`}
        name={`input ${key}`}
        list="run-nodes"
        placeholder="a node"
        defaultValue={k ? "" : selected}
      />
    ))}
    <Field
      label="After"
      name="after"
      list="run-nodes"
      placeholder="nodes (optional)"
      defaultValue={inputs.length ? "" : selected}
    />
  </>
);

type FieldProps = { label: string; name: string; placeholder: string; list?: string; defaultValue?: string };

const Field = ({ label, list, ...input }: FieldProps) => (
  <label>
    {label}
    {list ? <input autocomplete="off" list={list} {...input} /> : <input autocomplete="off" {...input} />}
  </label>
);
