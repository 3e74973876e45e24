// The tab Findings: the final answer, people's noes, and a row for each task. Its data comes from views/session/findings_tab.py.

import { Inbox } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Conversation } from "../conversation/conversation.tsx";
import { Finding, StateSign } from "../finding/finding.tsx";
import { NoteField, useDraft } from "../finding/note_field.tsx";
import { Sign } from "../graph/states.tsx";
import type {
  FindingsQuery,
  FindingsRow,
  ListedTasks,
  NodeFinding,
  PersonDecision,
  ShownParts,
} from "../messages.d.ts";
import type { Acts, Go } from "../pages/actions.d.ts";
import { Link, Said } from "../review/controls.tsx";
import { useAction } from "../review/hooks.ts";
import { counted } from "../review/numbers.ts";
import { duration, now } from "../workbench/format.js";
import { Empty, useClock } from "../workbench/parts.js";
import { useSteadyRows } from "./steady_rows.ts";

const PAGE = 10; // tasks of a group, or decisions
const SEARCH_AFTER = 200; // milliseconds after the last key
const NOTHING_OPEN = { pages: 1, open: [], unfolded: {}, decisions: 0, search: "" };

type Query = Required<FindingsQuery>;
type Parts = Pick<
  ShownParts,
  "findings" | "findings_rows" | "open_findings" | "findings_decisions" | "findings_search"
> & { me?: object };
type Reader = { query: Query; change: (changes: Partial<Query>) => void };
/** `acts` is left out for a viewer who may only look, and `go` where no node can be selected. */
type Props = { parts: Parts; reader: Reader; acts?: Acts | undefined; go?: Go; isPast?: boolean };

/** What the reader has opened. It outlasts a visit to another tab. */
export function useFindings(bench: { go: Go }, parts: Parts, isShown: boolean): Reader {
  const [query, setQuery] = useState<Query>(NOTHING_OPEN);
  // A new `me` is a new session, and another view of the same widget may have closed the tab.
  useEffect(() => {
    if (isShown) bench.go({ findings: query, pane: "Findings" });
  }, [isShown, query, parts.me, !parts.findings]);
  useEffect(() => void (!isShown && parts.findings && bench.go({ findings: null })), [isShown]);
  return { query, change: (changes) => setQuery((old) => ({ ...old, ...changes })) };
}

export function FindingsWidget({ bench, parts }: { bench: { go: Go }; parts: Parts }) {
  const reader = useFindings(bench, parts, true);
  return <Findings parts={parts} reader={reader} hasField />;
}

export function SearchField({ parts: { findings_search: search }, reader }: Props) {
  const [text, setText] = useState(reader.query.search);
  useEffect(() => {
    if (text.trim() === reader.query.search) return;
    const timer = setTimeout(() => reader.change({ search: text.trim(), pages: 1 }), SEARCH_AFTER);
    return () => clearTimeout(timer);
  }, [text]);
  return (
    <label class="findings-field">
      <Sign shape="search" />
      <input
        type="search"
        dir="auto"
        aria-label="Search the results"
        placeholder={search?.results ? `Search ${counted(search.results, "result")}` : "Search the results"}
        maxLength={200}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
    </label>
  );
}

export function Findings({ hasField, ...props }: Props & { hasField: boolean }) {
  const box = useSteadyRows();
  const { parts, reader } = props;
  useEffect(() => box.current?.scrollTo({ top: 0 }), [parts.findings_search?.text]);
  return (
    <div class="side findings-tab" role="region" aria-label="Findings" tabIndex={0} ref={box}>
      <div>
        {hasField && <SearchField {...props} />}
        {parts.findings && reader.query.search ? hitsOf(props) : rowsOf(props)}
      </div>
    </div>
  );
}

/** One flat list with the nodes as keys, so that an open result is not drawn anew when its task is regrouped. */
function rowsOf(props: Props): ComponentChildren {
  const { parts, reader } = props;
  const page = parts.findings;
  if (!page) return <Empty>Loading …</Empty>;
  if (!page.final.length && !page.groups.length)
    return <Empty>{props.isPast ? "The run had no tasks at that moment." : "This run has no tasks yet."}</Empty>;
  return [
    page.final.length > 1 && (
      <p key=" final" class="findings-note">
        <b>Final answer</b> · the results of the last {page.final.length} nodes
      </p>
    ),
    ...page.final.map((node) => <Task key={node} node={node} kind="final" {...props} />),
    <Decisions key=" decisions" {...props} />,
    ...page.groups.flatMap((group) => [
      ...(group.size > 1 ? [<Group key={`group ${group.first}`} group={group} {...props} />] : []),
      ...group.nodes.map((node) => (
        <Task key={node} node={node} kind={group.size > 1 ? "member" : "task"} {...props} />
      )),
    ]),
    page.more > 0 && <More key=" more" label={`Show more (${counted(page.more, "task")} left)`} reader={reader} />,
  ];
}

function hitsOf(props: Props): ComponentChildren {
  const { parts, reader } = props;
  const search = parts.findings_search;
  if (!search?.text) return <p class="findings-note">Searching …</p>;
  const isDone = search.is_done && search.text === reader.query.search;
  const left = search.found - search.hits.length;
  return [
    <p key=" count" class="findings-note" role="status">
      “<bdi>{search.text}</bdi>” is in {search.found || "none"} of {counted(search.results, "result")}
      {isDone ? "" : " so far …"}
      {isDone && search.partly > 0 && `. ${counted(search.partly, "result")} could be searched only as far as shown.`}
    </p>,
    ...search.hits.map(({ node, title, agent, state, mark, snippet: [before, match, after] }) => (
      <Row
        key={node}
        look="is-hit"
        line={{ title, agent }}
        sign={<StateSign state={state} />}
        {...foldOf(node, reader)}
        text={[mark && <span class="chip stale">{mark}</span>, before, <mark>{match}</mark>, after]}
      >
        <Hit node={node} match={match} {...props} />
      </Row>
    )),
    left > 0 && <More key=" more" label={`Show more (${counted(left, "result")} left)`} reader={reader} />,
  ];
}

/** The result of a hit. Its table is scrolled to the first cell with the match, whose row is marked. */
function Hit({ match, ...props }: Props & { node: string; match: string }) {
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const plain = (text: string) => text.replaceAll(",", ""); // a table groups its digits
    const cells = [...(box.current?.querySelectorAll(".part-table tbody tr > *") ?? [])];
    const row = cells.find((cell) => plain(cell.textContent).includes(plain(match)))?.parentElement;
    const table = row?.closest(".part-table");
    if (!row || !table) return;
    table.scrollTop += row.getBoundingClientRect().top - table.getBoundingClientRect().top - 3 * row.offsetHeight;
    row.classList.add("has-match");
    return () => row.classList.remove("has-match");
  }, [match, !props.parts.open_findings?.[props.node]]);
  return (
    <div ref={box}>
      <Whole {...props} />
    </div>
  );
}

const More = ({ label, reader }: { label: string; reader: Reader }) => (
  <p class="findings-note">
    <Link act={() => reader.change({ pages: reader.query.pages + 1 })}>{label}</Link>
  </p>
);

function foldOf(node: string, { query, change }: Reader) {
  const isOpen = query.open.includes(node);
  const others = query.open.filter((name) => name !== node);
  return { isOpen, toggle: () => change({ open: isOpen ? others : [...others, node] }) };
}

type RowProps = {
  look: string;
  line: Pick<FindingsRow, "title" | "agent">;
  sign: ComponentChildren;
  text: ComponentChildren;
  isOpen: boolean;
  /** Without it, the row cannot be folded. */
  toggle: (() => void) | undefined;
  children?: ComponentChildren;
};

function Row({ look, line, sign, text, isOpen, toggle, children }: RowProps) {
  const title = [sign, <b dir="auto">{line.title}</b>];
  return (
    <div class={`findings-row ${look} ${isOpen && toggle ? "is-open" : ""}`} data-row={line.title}>
      {toggle ? (
        <button type="button" class="findings-title" aria-expanded={isOpen} onClick={toggle}>
          <Sign shape={isOpen ? "open" : "folded"} />
          {title}
        </button>
      ) : (
        <h3 class="findings-title">{title}</h3>
      )}
      <span class="findings-agent">{line.agent}</span>
      <div class="findings-text" dir="auto">
        {text}
      </div>
      {isOpen && children && <div class="findings-whole">{children}</div>}
    </div>
  );
}

const lookOf = (line: FindingsRow) => (line.awaits_decision ? "is-held" : `is-${line.state}`);

const signOf = (line: FindingsRow) =>
  line.awaits_decision ? (
    <span class="finding-sign is-proposed" role="img" aria-label="waits for a decision">
      <Sign shape="suspended" />
    </span>
  ) : (
    <StateSign state={line.state} />
  );

function Line({ line, isPast }: { line: FindingsRow; isPast: boolean | undefined }) {
  const began = isPast ? null : (line.began ?? null);
  useClock(began !== null);
  return (
    <>
      {line.mark && <span class="chip stale">{line.mark}</span>}
      {began !== null && <span class="findings-time">{duration(Math.floor(now() - began))}</span>}
      {line.text}
    </>
  );
}

function Task({ node, kind, ...props }: Props & { node: string; kind: "final" | "task" | "member" }) {
  const { parts, reader, isPast } = props;
  const line = parts.findings_rows?.[node];
  const fold = foldOf(node, reader);
  const isAnswer = kind === "final" && line?.state === "done";
  const [wasAnswer, setWasAnswer] = useState(false);
  // A later version may add a node below the final answer, which must not fold under its reader.
  useEffect(() => {
    if (isAnswer) setWasAnswer(true);
    else if (wasAnswer && kind !== "final" && !isPast) {
      setWasAnswer(false);
      if (!fold.isOpen) fold.toggle();
    }
  }, [isAnswer, kind]);
  if (!line) return null;
  const keepsAnswer = kind === "final" && Boolean(parts.open_findings?.[node]?.earlier);
  const isOpen = fold.isOpen || isAnswer || keepsAnswer || (wasAnswer && kind !== "final" && !isPast);
  const finding = isOpen ? parts.open_findings?.[node] : undefined;
  const isOnlyEnd = kind === "final" && parts.findings?.final.length === 1;
  const about = [line.agent, isOnlyEnd && isAnswer && line.title].filter(Boolean).join(" · ");
  return (
    <Row
      look={`${lookOf(line)} is-${kind} ${isAnswer ? "is-answer" : ""}`}
      line={{ title: isOnlyEnd ? "Final answer" : line.title, agent: kind === "member" ? "" : about }}
      sign={signOf(line)}
      isOpen={isOpen}
      toggle={isAnswer || keepsAnswer ? undefined : fold.toggle}
      text={finding ? !isAnswer && <span class="dim">{finding.question}</span> : <Line line={line} isPast={isPast} />}
    >
      <Whole node={node} {...props} />
    </Row>
  );
}

function Whole({ node, parts, acts, go, isPast }: Props & { node: string }) {
  const finding = parts.open_findings?.[node];
  if (!finding) return null;
  const sendNote = acts && ((text: string) => acts({ act: "send_note", node, text }));
  const hasTalk = !isPast && !finding.is_hidden; // a conversation is always the present one
  return (
    <Finding
      of={finding}
      sendNote={sendNote}
      acts={acts}
      tries={hasTalk && <Conversation run={finding.run} node={node} />}
    >
      {acts && finding.takes_notes && finding.code && <Note of={finding} acts={acts} />}
      {go && <Link act={() => go({ node, group: [] })}>Select the node</Link>}
    </Finding>
  );
}

/** Other tasks take their notes in the node's panel, which says what a note may repeat. */
function Note({ of, acts }: { of: NodeFinding; acts: Acts }) {
  const action = useAction(acts);
  return (
    <>
      <NoteField of={of} draft={useDraft()} action={action} />
      <Said text={action.said} failed={action.failed} />
    </>
  );
}

function Group({ group, parts, reader: { query, change }, isPast }: Props & { group: ListedTasks }) {
  const line = parts.findings_rows?.[`group ${group.first}`];
  if (!line) return null;
  const { first, size, nodes } = group;
  const list = (count: number) => change({ unfolded: { ...query.unfolded, [first]: count } });
  const isOther = (node: string) => !nodes.includes(node);
  const fold = () => {
    const unfolded = Object.fromEntries(Object.entries(query.unfolded).filter(([node]) => isOther(node)));
    change({ unfolded, open: query.open.filter(isOther) });
  };
  const isOpen = nodes.length > 0;
  const isCut = isOpen && nodes.length < size;
  const found = line.found?.map(([name, text]) => (
    <p class="findings-found">
      <bdi class="dim">{name}:</bdi> <bdi>{text}</bdi>
    </p>
  ));
  const more = [
    `${nodes.length} of ${size.toLocaleString("en")} · `,
    <Link act={() => list(nodes.length + 10 * PAGE)}>
      {size - nodes.length > 10 * PAGE ? "Show more" : "Show all"}
    </Link>,
  ];
  return (
    <Row
      look={`${lookOf(line)} is-group`}
      line={line}
      sign={signOf(line)}
      isOpen={isOpen}
      toggle={isOpen ? fold : () => list(PAGE)}
      text={isCut ? more : [<Line line={line} isPast={isPast} />, !isOpen && found]}
    />
  );
}

function Decisions({ parts, reader: { query, change } }: Props) {
  const decisions = parts.findings_decisions;
  if (!decisions?.total) return null;
  const { total, noes, listed } = decisions;
  const isOpen = query.decisions > 0;
  const left = total - listed.length;
  const rest = noes ? `In the other ${left === 1 ? "one" : left}, no person has said no.` : "No person has said no.";
  const showMore = () => change({ decisions: listed.length + 3 * PAGE });
  return (
    <Row
      look="is-decisions"
      line={{ title: counted(total, "decision"), agent: "people" }}
      sign={<Inbox size={16} aria-hidden="true" />}
      isOpen={isOpen}
      toggle={isOpen ? () => change({ decisions: 0 }) : showMore}
      text={[
        listed.map((decision) => <Decision of={decision} viewer={parts.me} />),
        left > 0 &&
          (isOpen || noes > listed.length ? (
            <Link act={showMore}>Show more ({left} left)</Link>
          ) : (
            <p class="dim">{rest}</p>
          )),
      ]}
    />
  );
}

const Decision = ({ of, viewer }: { of: PersonDecision; viewer: { name?: string } | undefined }) => (
  <p>
    <b>{of.by === viewer?.name ? "you" : of.by}</b> {of.verb} {of.tool && [<code>{of.tool}</code>, " in "]}
    <bdi>{of.subject}</bdi>
    {of.reason && [": “", <bdi>{of.reason}</bdi>, "”"]}
  </p>
);
