// The steps of a change in words. Like steps share a table, so that a long plan stays short, and hides nothing.

import type { ComponentChildren } from "preact";
import type { SettingData, WordedStepData } from "../messages.d.ts";
import { type Column, Table } from "../table/table.tsx";

type Step = WordedStepData;
/** What a voter's screen adds to the steps. */
export type StepControls = {
  /** A box to leave the step out. */
  tick: (step: Step) => ComponentChildren;
  /** A field for a parameter's value; null if it cannot be edited. */
  field: (step: Step, parameter: string) => ComponentChildren;
  /** A button to remark on the step. */
  button: (step: Step) => ComponentChildren;
  /** The remarks on some steps, and the field for a new one. */
  remarks: (steps: Step[]) => ComponentChildren;
};
type Props = { steps: Step[]; controls: StepControls | undefined };

const MIN_TABLE_ROWS = 3;
const MARKS = {
  "+": { sign: "+", word: "added" },
  "~": { sign: "~", word: "changed" },
  "-": { sign: "−", word: "removed" },
};

const idOf = ({ kind, name }: SettingData) => `${kind} ${name}`;
const isText = ({ kind }: SettingData) => kind === "text";

/** Nodes of one function form a group, as do an agent's tasks whose titles begin alike. It stands where its first would. */
function grouped(steps: Step[]): Step[][] {
  const kindOf = ({ sign, operation, doc, has_code, name, settings, agent, title = "" }: Step) => {
    if (agent) return JSON.stringify([agent, title.split(" ")[0]]);
    return JSON.stringify([sign, (!settings.some(isText) && operation) || [name], doc, has_code]);
  };
  const groups = new Map<string, Step[]>();
  for (const step of steps) {
    const group = groups.get(kindOf(step)) ?? [];
    group.push(step);
    groups.set(kindOf(step), group);
  }
  return steps.flatMap((step) => {
    const group = groups.get(kindOf(step)) ?? [];
    if (group.length < MIN_TABLE_ROWS) return [[step]];
    return group[0] === step ? [group] : [];
  });
}

/** `codeOf` returns the diff that belongs below some steps. */
export function WordedSteps({ steps, controls, codeOf }: Props & { codeOf: (steps: Step[]) => ComponentChildren }) {
  if (!steps.length) return null;
  return (
    <ol class="worded-steps" aria-label="What it changes">
      {grouped(steps).map((group) => {
        const [first] = group as [Step];
        const { sign, word } = MARKS[first.sign];
        const Group = first.agent ? LikeTasks : LikeSteps;
        return (
          <li key={first.name} class={word}>
            <span class="step-mark" role="img" aria-label={word}>
              {sign}
            </span>
            <div>
              {group.length > 1 ? (
                <Group steps={group} controls={controls} />
              ) : (
                <OneStep step={first} controls={controls} />
              )}
              {codeOf(group)}
              {controls?.remarks(group)}
            </div>
          </li>
        );
      })}
    </ol>
  );
}

function OneStep({ step, controls }: { step: Step; controls: Props["controls"] }) {
  const isNamedAlike = step.operation === step.name || !step.operation;
  return (
    <div class="step-line" data-step={step.name}>
      <Name step={step} controls={controls} />
      {step.doc && <span>{step.doc}</span>}
      {step.settings
        .filter((setting) => !isText(setting))
        .map((setting) => (
          <Chip key={idOf(setting)} setting={setting} field={fieldFor(step, setting, controls)} />
        ))}
      <span class="step-kind dim">
        <NewCode step={step} />
        {!isNamedAlike && <code>{step.operation}</code>}
        {controls?.button(step)}
      </span>
      {step.settings.filter(isText).map((setting, k) => (
        <Quote key={k} setting={setting} field={setting.name === "task" && controls?.field(step, setting.name)} />
      ))}
    </div>
  );
}

/** "Translate × 24", which opens to show each task. */
function LikeTasks({ steps, controls }: Props) {
  const titles = steps.map(({ title = "" }) => title.split(" "));
  const [first = []] = titles;
  const differsAt = first.findIndex((word, k) => titles.some((title) => title[k] !== word));
  const start = differsAt < 0 ? first : first.slice(0, differsAt);
  const ends = titles.map((title) => title.slice(start.length).join(" ")).filter(Boolean);
  return (
    <details class="like-tasks">
      <summary>
        <b>
          {start.join(" ")} × {steps.length}
        </b>{" "}
        tasks for {steps[0]?.agent} <span class="dim">{ends.join(", ")}</span>
      </summary>
      {steps.map((step) => (
        <OneStep key={step.name} step={step} controls={controls} />
      ))}
    </details>
  );
}

/** The whole text of a task or a note. */
const Quote = ({ setting: { name, value, old_value }, field }: ValueProps) => (
  <div class="step-text">
    {name !== "task" && <span class="dim">{value ? `A ${name}` : `A ${name} is taken back`}</span>}
    <blockquote>
      {old_value && <del>{old_value}</del>}
      {value}
    </blockquote>
    {field && (
      <details>
        <summary>Edit the text</summary>
        {field}
      </details>
    )}
  </div>
);

/** Inputs and options that all steps share stand above the table. Each parameter has a column, to be edited there. */
function LikeSteps({ steps, controls }: Props) {
  const [first] = steps as [Step];
  const settingOf = (step: Step, id: string) => step.settings.find((setting) => idOf(setting) === id);
  const isShared = (setting: SettingData) =>
    setting.kind !== "parameter" &&
    steps.every((step) => JSON.stringify(settingOf(step, idOf(setting))) === JSON.stringify(setting));
  const settings = [
    ...new Map(steps.flatMap((step) => step.settings.map((one) => [idOf(one), one] as const))).values(),
  ];
  const columnFor = (setting: SettingData): Column<Step> => ({
    head: setting.name,
    cell: (step) => {
      const own = settingOf(step, idOf(setting));
      return own && <Value setting={own} field={fieldFor(step, own, controls)} />;
    },
  });
  const nameColumn: Column<Step> = {
    head: "node",
    cell: (step) => (
      <span class="step-line" data-step={step.name}>
        <Name step={step} controls={controls} />
        {controls?.button(step)}
      </span>
    ),
  };
  const columns = settings.filter((setting) => !isShared(setting)).map(columnFor);
  return (
    <>
      <div class="step-line">
        <b>
          {first.operation} × {steps.length}
        </b>
        {first.doc && <span>{first.doc}</span>}
        {settings.filter(isShared).map((setting) => (
          <Chip key={idOf(setting)} setting={setting} field={null} />
        ))}
        <span class="step-kind">
          <NewCode step={first} />
        </span>
      </div>
      {columns.length ? (
        <Table
          label={`Nodes of ${first.operation}`}
          columns={[nameColumn, ...columns]}
          rows={steps}
          idOf={({ name }) => name}
        />
      ) : (
        <div class="step-line">{steps.map(nameColumn.cell)}</div>
      )}
    </>
  );
}

const fieldFor = (step: Step, { kind, name }: SettingData, controls: Props["controls"]) =>
  kind === "parameter" ? controls?.field(step, name) : null;

const Name = ({ step, controls }: { step: Step; controls: Props["controls"] }) => (
  <label class="step-name">
    {controls?.tick(step)}
    {step.name}
  </label>
);

const NewCode = ({ step }: { step: Step }) =>
  step.has_code ? <span class="warn">{step.sign === "+" ? "new code" : "changed code"}</span> : null;

type ValueProps = { setting: SettingData; field: ComponentChildren };

const Chip = ({ setting, field }: ValueProps) => (
  <span class="step-chip">
    {setting.value !== `from ${setting.name}` && <span class="dim">{setting.name} </span>}
    <Value setting={setting} field={field} />
  </span>
);

const Value = ({ setting: { value, old_value }, field }: ValueProps) => (
  <>
    {old_value && <del>{old_value}</del>}
    {old_value && value && " → "}
    {field ?? <span class="step-value">{value}</span>}
  </>
);
