// The question of a node: a button for each option, a field for each part of a form, or a text.

import { useState } from "preact/hooks";
import type { Acts } from "../pages/actions.d.ts";
import { duration, now } from "../workbench/format.js";
import { useClock } from "../workbench/parts.js";
import { Age } from "./call_rows.tsx";
import { Barred, Link, Said } from "./controls.tsx";
import { DecidingButton } from "./deciding_button.tsx";
import { type Doubt, DoubtCard } from "./doubts.tsx";
import { Notes } from "./facts.tsx";
import { useDecision } from "./notices.tsx";

/** As views/model/questions.py makes it. `example` is JSON. */
export type Asked = Doubt & {
  card: string;
  item: string;
  noun: string;
  text: string;
  to: string[];
  example: string;
  deadline: number | null;
  default: string;
  asker: string;
  at: number;
};
type Fields = Record<string, unknown>;

const FIRST_QUESTIONS = 5; // a hundred items may ask at once
const MAX_HEADING = 120; // characters

export function Questions({ all, acts }: { all: Asked[]; acts: Acts }) {
  const [showsAll, setShowsAll] = useState(false);
  const firsts = all.filter((asked) => all.find(({ card }) => card === asked.card) === asked);
  const hidden = showsAll ? [] : firsts.filter((asked) => asked.item).slice(FIRST_QUESTIONS);
  const othersOf = (first: Asked) => all.filter((asked) => asked !== first && asked.card === first.card);
  return (
    <>
      {firsts
        .filter((asked) => !hidden.includes(asked))
        .map((asked) => (
          <Question key={asked.card} asked={asked} others={othersOf(asked)} acts={acts} />
        ))}
      {hidden.length > 0 && (
        <p class="hx-part">
          <Link act={() => setShowsAll(true)}>Show all {all.length} questions</Link>
        </p>
      )}
    </>
  );
}

/** `others` share its card. */
export function Question({ asked, others = [], acts }: { asked: Asked; others?: Asked[]; acts: Acts }) {
  if (asked.calls.length) return <DoubtCard all={[asked, ...others]} acts={acts} />;
  return <PlainQuestion asked={asked} acts={acts} />;
}

function PlainQuestion({ asked, acts }: { asked: Asked; acts: Acts }) {
  useClock(asked.deadline !== null);
  const { said, busy, send } = useDecision(acts);
  const answer = (value: string) => send({ act: "answer", question: asked.id, value, seen: asked.seen });
  const isShort = asked.text.length <= MAX_HEADING;
  const { asker } = asked;
  const about = `${asked.id} ${asked.seen}`;
  return (
    <article class="hx-part card question" data-question={asked.id} tabIndex={-1} aria-label={`Question of ${asker}`}>
      <h3>{isShort ? asked.text : `A question from ${asker}`}</h3>
      {!isShort && <p>{asked.text}</p>}
      <p class="dim">
        {asker} in {asked.run_label} asks {asked.to.join(", ") || "nobody in this run"} · <Age at={asked.at} />
        {asked.deadline !== null && (
          <b class="warn">
            {" "}
            · “{asked.default}” counts in {duration(Math.max(0, asked.deadline - now()))}
          </b>
        )}
      </p>
      <Notes texts={asked.notes} tone="warn" />
      <footer>
        {asked.barred ? (
          <Barred why={asked.barred} />
        ) : asked.options.length ? (
          asked.options.map((option) => (
            <DecidingButton about={about} key={option} disabled={busy} onClick={() => answer(option)}>
              {option}
            </DecidingButton>
          ))
        ) : (
          <Form about={about} example={asked.example} busy={busy} answer={answer} />
        )}
        <Said text={said} />
      </footer>
    </article>
  );
}

type FormProps = { about: string; example: string; busy: boolean; answer: (value: string) => void };

function Form({ about, example, busy, answer }: FormProps) {
  const parsed: unknown = example ? JSON.parse(example) : null;
  const fields = parsed !== null && typeof parsed === "object" && !Array.isArray(parsed) ? (parsed as Fields) : null;
  const [text, type] = useState(fields ? "" : example);
  const [values, fill] = useState(fields ?? {});
  const field = (name: string, value: unknown) =>
    typeof value === "boolean" ? (
      <input
        type="checkbox"
        checked={value}
        onChange={(event) => fill({ ...values, [name]: event.currentTarget.checked })}
      />
    ) : (
      <input
        value={typeof value === "string" ? value : JSON.stringify(value)}
        onInput={(event) => fill({ ...values, [name]: typed(event.currentTarget.value, fields?.[name]) })}
      />
    );
  const submit = () => answer(fields ? JSON.stringify(values) : text);
  return (
    <form class="fields">
      {Object.entries(values).map(([name, value]) => (
        <label key={name}>
          <span>{name}</span> {field(name, value)}
        </label>
      ))}
      {!fields && (
        <input
          class="reason"
          placeholder="answer"
          aria-label="Answer"
          value={text}
          onInput={(event) => type(event.currentTarget.value)}
        />
      )}
      <DecidingButton about={about} type="submit" class="primary" disabled={busy} onClick={submit}>
        Answer
      </DecidingButton>
    </form>
  );
}

/** Text stays text, and anything else is read as JSON where it is some. */
function typed(text: string, example: unknown): unknown {
  if (typeof example === "string") return text;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
