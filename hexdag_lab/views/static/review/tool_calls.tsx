// One card for the calls of a tool. A vote covers only those that are listed, and of a map's items only the ticked ones.

import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useRef, useState } from "preact/hooks";
import type { ArgumentData, CallVote, CardData, ToolCallRow, ToolCallsData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { duration, now } from "../workbench/format.js";
import { useClock } from "../workbench/parts.js";
import { useButtonsInSight } from "./buttons_in_sight.ts";
import { CallButtons, Repeats } from "./call_buttons.tsx";
import { CallEditor } from "./call_editor.tsx";
import { useCallInSight } from "./call_in_sight.ts";
import { type CallList, CallPicker, equalArguments, hasTexts, Objectors, objectorsTo } from "./call_list.tsx";
import { SaidOnce, useCallList } from "./call_list.tsx";
import { EarlierMessages, UnreadMessages } from "./call_messages.tsx";
import { CallTable, FIRST_ROWS, nameOf, Row, type RowSet, Tick, useRowSet } from "./call_rows.tsx";
import { CaseSoFar } from "./case_so_far.tsx";
import { Badge, Barred, Link } from "./controls.tsx";
import { isDecided } from "./deciding.tsx";

/** The conversation of the call `opened`, where the host can show one. */
export const Conversations = createContext<{
  opened: string;
  open: (id: string) => void;
  draw: (decidedAbove: string) => ComponentChildren;
} | null>(null);

type Props = { card: CardData; calls: ToolCallsData; acts: Acts };

type DecidedCard = Pick<CardData, "id" | "state"> & { run_label?: string };

const MIN_ROWS_TO_FILTER = 6;
const MAX_GIST = { characters: 30, arguments: 5 };
const QUANTITY = /(^|_)(amount|total|price|cost|cents|dollars|quantity)$/i; // a sum of ids would be noise
const OUTCOME_TONES: Record<string, string> = { APPLIED: "ok", REJECTED: "bad", EXPIRED: "bad" };
const VOTES: Record<string, [tone: string, words: string]> = {
  approve: ["ok", "✓ approves"],
  reject: ["bad", "✕ rejects"],
  request_changes: ["bad", "✕ asks for changes"],
  "it was done": ["dim", "says that it was done"],
  abstain: ["dim", "abstains"],
  absent: ["dim", "did not answer"],
};

const cut = (text: string) => (text.length > MAX_GIST.characters ? `${text.slice(0, MAX_GIST.characters)}…` : text);

/** The key of a card in a list. That of waiting calls stays while they come and go, and so do its ticks. */
export const keyOf = (card: { id: string; calls?: ToolCallsData }) => card.calls?.key ?? card.id;

/** How many decisions some cards ask for. */
export const decisionsIn = (cards: { id: string; calls?: ToolCallsData }[]) =>
  cards.reduce((sum, { calls }) => sum + (calls ? calls.rows.length + calls.more : 1), 0);

/** "agent editor wants to call publish, 6 times". */
export function headingOf({ caller, wants, tool, rows, more }: ToolCallsData): string {
  const total = rows.length + more;
  return `${caller} ${wants} to call ${tool}${total > 1 ? `, ${total} times` : ""}`;
}

/** Joins the cards of the HTTP API, which has one for each call. */
export function joined(cards: CardData[]): CardData[] {
  const byKey = new Map<string, CardData>();
  for (const card of cards) {
    const first = byKey.get(keyOf(card));
    const earlier = first?.calls?.rows ?? [];
    const reworded = [...(first?.calls?.reworded ?? []), ...(card.calls?.reworded ?? [])];
    const rows = [...earlier, ...(card.calls?.rows ?? [])];
    const nodes = new Set(rows.map(({ node }) => node)).size;
    const callers = nodes > 1 && { caller: `${nodes} nodes`, wants: "want", speakers: [] };
    const calls = card.calls && { ...card.calls, ...callers, rows, reworded };
    byKey.set(keyOf(card), calls ? { ...(first ?? card), calls } : card);
  }
  return [...byKey.values()];
}

function matches(row: ToolCallRow, filter: string): boolean {
  const fields = [...(row.arguments ?? []), ...row.injected, ...(row.item_fields ?? [])];
  const messages = row.group?.unread.map(({ body }) => body) ?? [];
  const texts = [...fields, ...(row.so_far ?? [])].map(({ text }) => text);
  const all = [row.item, row.speaker, row.status, ...messages, ...texts].join(" ").toLowerCase();
  const words = filter.toLowerCase().split(" ");
  return words.every((word) => all.includes(word));
}

/** "total amount 2,280", if the rows have a quantity, and one currency. */
function totalOf(rows: ToolCallRow[]): string {
  const all = rows.flatMap((row) => row.arguments ?? []);
  const name = all.find((one) => QUANTITY.test(one.name))?.name;
  const values = all.filter((one) => one.name === name && one.is_number);
  const units = new Set(all.filter((one) => /currency|unit|token/i.test(one.name)).map(({ text }) => text));
  if (rows.length < 2 || values.length < rows.length || units.size > 1) return "";
  const sum = values.reduce((total, { text }) => total + Number(text), 0);
  return `total ${name} ${sum.toLocaleString("en", { maximumSignificantDigits: 14 })}`;
}

function leftOutOf(rows: ToolCallRow[]): string {
  if (rows.some((row) => row.group?.count)) return "without a message";
  return rows.some((row) => row.has_voted) ? "without your vote" : "shown";
}

/** What the buttons decide: "pay for INV-7 · amount: 40", or "pay for INV-7, INV-8". */
function reminderOf(tool: string, chosen: ToolCallRow[]): string {
  const [first] = chosen;
  if (!first) return "Tick the calls that you decide.";
  if (chosen.length > 1) return `${tool} for ${chosen.map(nameOf).join(", ")}`;
  const values = (first.arguments ?? []).map(({ name, text }) => `${name}: ${cut(text)}`);
  return [first.item ? `${tool} for ${nameOf(first)}` : tool, ...values].join(" · ");
}

function useEndOfEdit(isEditing: boolean, onEnd: () => void): void {
  const wasEditing = useRef(false);
  useEffect(() => {
    if (wasEditing.current) onEnd();
    wasEditing.current = isEditing;
  }, [isEditing]);
}

export function ToolCalls({ card, calls, acts }: Props) {
  const [showsAll, setShowsAll] = useState(false);
  const frame = useButtonsInSight();
  const [filter, setFilter] = useState("");
  const ticked = useRowSet();
  const marks = { unfolded: useRowSet(), edited: useRowSet(), seen: useRowSet() };
  // Else "Approve 1 selected" would turn into a yes to the last row, when a colleague decides the ticked one.
  const hasTicks = useRef(false);
  const total = decisionsIn([card]);
  const isOfItems = calls.rows.some((row) => row.item || row.is_repeat);
  hasTicks.current ||= isOfItems && total > 1;
  const list = useCallList(isOfItems ? [] : calls.rows, Boolean(frame.current?.matches(":hover, :focus-within")));
  const found = calls.rows.filter((row) => matches(row, filter) || marks.edited.has(row));
  const rows = isOfItems ? found.filter((row, k) => showsAll || k < FIRST_ROWS || marks.edited.has(row)) : list.rows;
  const isList = list.rows.length > 1;
  const [readsAll, setReadsAll] = useState(false);
  const hasPicker = isList && hasTexts(rows) && !readsAll;
  const isCallInSight = useCallInSight(frame, isList ? undefined : rows[0]?.id);
  const isOpen = !isDecided(card);
  const isAllowed = (row: ToolCallRow) => card.live && isOpen && !row.barred;
  const allowed = calls.rows.filter(isAllowed);
  const ticks = hasTicks.current && allowed.length ? ticked : undefined;
  const isEditing = rows.some(marks.edited.has);
  useEndOfEdit(isEditing, () => isOfItems || frame.current?.closest(".slot")?.scrollTo(0, 0));
  const offered = isEditing ? [] : rows.filter(isAllowed);
  const isForAll = isList && !list.alone;
  const chosen = offered.filter(ticks?.has ?? list.covers);
  // A call with an unread message is ticked by itself.
  const inSight = offered.filter((row) => marks.seen.has(row) && !row.has_voted && !row.group?.count);
  const all = `all ${inSight.length} ${leftOutOf(rows)}`;
  const advice = !calls.more && allowed.every((row) => row.advice === allowed[0]?.advice) && allowed[0]?.advice;
  const hasRepeats = allowed.length > 0 && calls.reworded.length > 0 && Boolean(total > 1 || rows[0]?.item) && !filter;
  const hasOneSpeaker = calls.speakers.length === 1;
  const onlyRow = total === 1 && !ticks && !hasRepeats && rows[0];
  const saidAbove = {
    advice: Boolean(advice),
    reworded: hasRepeats ? calls.reworded : [],
    speaker: hasOneSpeaker,
    warnings: isList || Boolean(onlyRow),
    arguments: isForAll ? equalArguments(rows).map(({ name }) => name) : [],
  };
  const heading = headingOf(calls);
  const scope = chosen.length === rows.length || !chosen.length ? `all ${rows.length}` : `the other ${chosen.length}`;
  const table = (
    <Rows
      rows={hasPicker ? list.picked : rows}
      {...marks}
      ticked={ticks}
      acts={allowed.length ? acts : undefined}
      saidAbove={saidAbove}
      list={isList ? list : undefined}
    />
  );
  const showMore = rows.length < found.length && (
    <Link act={isOfItems ? () => setShowsAll(true) : list.showAll}>Show {found.length - rows.length} more</Link>
  );
  const facts = [
    `in ${card.run_label}`,
    filter && `${found.length} of ${calls.rows.length} match`,
    !calls.more && totalOf(isOfItems ? found : calls.rows),
  ];
  return (
    <article
      ref={frame}
      class="hx-part card middle tool-calls"
      data-proposal={card.id}
      tabIndex={-1}
      aria-label={heading}
    >
      <header>
        <h3>
          {heading} <small class="dim">{facts.filter(Boolean).join(" · ")}</small>
        </h3>
        {/* A row of its own would move the buttons when a call arrives. */}
        {!isOfItems && showMore}
        {!isOfItems && calls.needs && (
          <small>
            needs <b>{calls.needs}</b>
          </small>
        )}
        {isOfItems && (total >= MIN_ROWS_TO_FILTER || filter) && (
          <input
            type="search"
            placeholder="Filter"
            aria-label="Filter the calls"
            value={filter}
            onInput={(event) => setFilter(event.currentTarget.value)}
          />
        )}
      </header>
      {advice && <p class="warn">{advice}</p>}
      {hasRepeats && <Repeats calls={calls} acts={acts} />}
      {onlyRow && <Warnings row={onlyRow} />}
      {isList && <SaidOnce rows={rows} />}
      {hasPicker ? <CallPicker list={list}>{table}</CallPicker> : table}
      {isOfItems && showMore && <p>{showMore}</p>}
      {!showMore && calls.more > 0 && <p class="dim">{calls.more} more follow when these are decided.</p>}
      {calls.trust && (
        <p class="dim">
          {calls.trust} {total > 1 && "Approving several at once earns no trust."}
        </p>
      )}
      {allowed.length > 0 ? (
        <CallButtons
          chosen={chosen}
          ticked={ticks}
          unfolded={marks.unfolded}
          isUnopened={(row) => hasPicker && !list.wasPicked(row)}
          onRead={() => isForAll && setReadsAll(true)}
          offersDone={allowed.some((row) => row.is_repeat)}
          acts={acts}
          reminder={ticks || (!isCallInSight && !isList && !list.alone) ? reminderOf(calls.tool, chosen) : ""}
          scope={isForAll ? scope : ""}
          picked={isForAll && hasPicker && list.hasPicked ? list.picked.find(isAllowed) : undefined}
          alone={list.alone}
          onVoted={() => list.answerAlone("")}
        >
          {list.alone && (
            <span>
              <b>{chosen[0] ? `Only ${nameOf(chosen[0])}` : "That call is decided"}</b> ·{" "}
              <Link act={() => list.answerAlone("")}>Back to all</Link>
            </span>
          )}
          {!hasPicker && <Objectors names={objectorsTo(chosen)} />}
          {ticks && <Tick rows={inSight} ticked={ticks} label={all} />}
          {totalOf(chosen) && <b>{totalOf(chosen)}</b>}
        </CallButtons>
      ) : (
        card.live && isOpen && <Barred why={rows[0]?.barred ?? ""} />
      )}
    </article>
  );
}

function gistOf(all: ArgumentData[], isApproved: boolean): string {
  const valueOf = ({ text, before }: ArgumentData) => {
    if (before === undefined || !isApproved) return cut(text);
    return cut(text) === text ? `${cut(before)} → ${text}` : `${cut(text)} (edited)`;
  };
  const shown = all.slice(0, MAX_GIST.arguments).map((one) => `${one.name}: ${valueOf(one)}`);
  return shown.join(" · ") + (shown.length < all.length ? " · …" : "");
}

/** In a list, a decided call is folded. */
export function DecidedCall({ card, calls }: { card: DecidedCard; calls: ToolCallsData }) {
  const [isOpened, setOpened] = useState(false);
  const unfolded = useRowSet();
  const [row] = calls.rows;
  return (
    <details
      class="hx-part decided tool-calls"
      data-proposal={card.id}
      onToggle={(event) => setOpened(event.currentTarget.open)}
    >
      <summary>
        <b class={row?.has_failed ? "bad" : (OUTCOME_TONES[card.state] ?? "dim")}>{row?.status}</b> · {calls.tool}{" "}
        {calls.speakers.length > 0 ? "by" : "in"} {calls.caller}
        {row?.item && `, ${row.noun} ${row.item}`}
        {card.run_label && <small class="dim"> in {card.run_label}</small>}
        {!isOpened && <span class="dim call-gist">{gistOf(row?.arguments ?? [], card.state === "APPLIED")}</span>}
      </summary>
      {isOpened && <Rows rows={calls.rows} unfolded={unfolded} saidAbove={{ speaker: true }} />}
    </details>
  );
}

/** A call where it stands in its conversation. */
export function WaitingCall({ tool, row, acts }: { tool: string; row: ToolCallRow; acts: Acts }) {
  const unfolded = useRowSet();
  const edited = useRowSet();
  const frame = useRef<HTMLDivElement>(null);
  const isCallInSight = useCallInSight(frame, row.id);
  return (
    <div ref={frame} class="waiting-call" role="group" aria-label={`Waiting call of ${tool}`}>
      <code>
        <b>{tool}</b>
      </code>
      <Conversations.Provider value={null}>
        <Rows
          rows={[row]}
          unfolded={unfolded}
          edited={edited}
          acts={acts}
          saidAbove={{ advice: true, speaker: true }}
        />
      </Conversations.Provider>
      {row.advice && <p class="warn">{row.advice}</p>}
      {row.barred ? (
        <Barred why={row.barred} />
      ) : (
        <CallButtons
          chosen={edited.has(row) ? [] : [row]}
          offersDone={row.is_repeat}
          unfolded={unfolded}
          acts={acts}
          reminder={isCallInSight ? "" : reminderOf(tool, [row])}
          isInner
        />
      )}
    </div>
  );
}

type RowProps = {
  unfolded: RowSet;
  ticked?: RowSet | undefined;
  seen?: RowSet;
  edited?: RowSet;
  acts?: Acts | undefined;
  /** What the card says once, so that its rows need not. */
  saidAbove?: { advice?: boolean; reworded?: string[]; speaker?: boolean; warnings?: boolean; arguments?: string[] };
  /** Lets the viewer answer one of several calls. */
  list?: CallList | undefined;
};

const Rows = ({ rows, ...props }: RowProps & { rows: ToolCallRow[] }) => (
  <CallTable rows={rows} isSingle={rows.length === 1 && !props.ticked} without={props.saidAbove?.arguments}>
    {(columns) => rows.map((row) => <VotedRow key={row.id} row={row} columns={columns} {...props} />)}
  </CallTable>
);

function VotedRow({
  row,
  ticked,
  edited,
  acts,
  saidAbove = {},
  list,
  ...props
}: RowProps & { row: ToolCallRow; columns: string[] }) {
  useClock(row.deadline !== null);
  const [explainsEdit, setExplainsEdit] = useState(false);
  const conversations = useContext(Conversations);
  const isOpened = conversations?.opened === row.id;
  const isEdited = edited?.has(row);
  const edit = () => (row.why_no_edit ? setExplainsEdit(!explainsEdit) : edited?.set([row], true));
  const links = (
    <>
      {acts && !row.barred && !row.advice && (
        <button
          type="button"
          class="link"
          title={row.why_no_edit}
          aria-expanded={isEdited || explainsEdit}
          onClick={edit}
        >
          {row.why_no_edit ? "Why no edit?" : "Edit"}
        </button>
      )}
      {conversations && row.arguments && (
        <button
          type="button"
          class="link"
          aria-expanded={isOpened}
          onClick={() => conversations.open(isOpened ? "" : row.id)}
        >
          Conversation
        </button>
      )}
      {acts && list && !row.barred && (
        <button
          type="button"
          class="link"
          aria-pressed={list.alone === row.id}
          onClick={() => list.answerAlone(list.alone === row.id ? "" : row.id)}
        >
          Answer this one
        </button>
      )}
    </>
  );
  return (
    <Row row={row} {...props} ticked={row.barred ? undefined : ticked} links={links}>
      {row.speaker && !saidAbove.speaker && <p class="dim">Asked by agent {row.speaker}</p>}
      {row.group && <EarlierMessages group={row.group} />}
      {row.group && row.group.count > 0 && <UnreadMessages group={row.group} />}
      {row.so_far && row.so_far.length > 0 && <CaseSoFar lines={row.so_far} />}
      <div class="opinions">
        {row.advice && !saidAbove.advice && <Badge tone="warn">advice only</Badge>}
        {row.votes.map((vote) => (
          <Vote key={vote.voter} {...vote} />
        ))}
        {row.status && !saidAbove.advice && <p class="dim">{row.status}</p>}
        {row.deadline !== null && <p class="warn">The vote ends in {duration(Math.max(0, row.deadline - now()))}</p>}
      </div>
      {!saidAbove.warnings && !saidAbove.reworded?.includes(row.id) && <Warnings row={row} />}
      {Boolean(saidAbove.reworded?.length) && !saidAbove.reworded?.includes(row.id) && (
        <p class="dim">“All were done” does not cover this call.</p>
      )}
      {explainsEdit && row.why_no_edit && <Barred why={row.why_no_edit} />}
      {isEdited && acts && <CallEditor row={row} acts={acts} close={() => edited?.set([row], false)} />}
      {isOpened && conversations.draw(ticked ? "" : row.id)}
    </Row>
  );
}

function Warnings({ row }: { row: ToolCallRow }) {
  if (row.is_repeat) return <p class="warn">This call differs from what was done. Approving runs the tool again.</p>;
  return (
    <>
      {row.why_person && <p class="warn">{row.why_person}.</p>}
      {row.done_before.map((line, k) => (
        <p key={k}>
          Done before: <code>{line}</code>
        </p>
      ))}
    </>
  );
}

function Vote({ voter, choice, reason }: CallVote) {
  const [tone, words] = VOTES[choice] ?? ["dim", choice];
  return (
    <p>
      <b>{voter}</b> <span class={tone}>{words}</span>
      {reason && [": ", <bdi>{reason}</bdi>]}
    </p>
  );
}
