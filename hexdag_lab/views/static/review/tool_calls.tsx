// One card for the calls that a node wants to make of a tool. A vote covers only rows that are drawn and ticked.

import { type ComponentChildren, createContext } from "preact";
import { useContext, useRef, useState } from "preact/hooks";
import type { ArgumentData, CallVote, CardData, DoVote, ToolCallRow, ToolCallsData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { duration, now } from "../workbench/format.js";
import { useClock } from "../workbench/parts.js";
import { Barred, Link, Said } from "./controls.tsx";
import { isDecided } from "./deciding.tsx";
import { useAction, useSize } from "./hooks.ts";

/** The conversation of the call `opened`, where the host can show one. */
export const Conversations = createContext<{
  opened: string;
  open: (id: string) => void;
  draw: (decidedAbove: string) => ComponentChildren;
} | null>(null);

type Props = { card: CardData; calls: ToolCallsData; acts: Acts };
type Ids = ReturnType<typeof useIds>;

const FIRST_ROWS = 10;
const MAX_UNFOLDED = { characters: 600, lines: 12 };
const MAX_GIST = { characters: 30, arguments: 5 };
const COLUMN_WIDTH = 110; // pixels; with less for each, rows become blocks
const OTHER_COLUMNS = 3; // the item, the votes and the link
const VOTES: Record<string, [tone: string, words: string]> = {
  approve: ["ok", "✓ approves"],
  reject: ["bad", "✕ rejects"],
  request_changes: ["bad", "✕ asks for changes"],
  abstain: ["dim", "abstains"],
  absent: ["dim", "did not answer"],
};

const beginningOf = (text: string) => text.slice(0, MAX_UNFOLDED.characters).split("\n", MAX_UNFOLDED.lines).join("\n");
const isLong = ({ text }: ArgumentData) => beginningOf(text) !== text;

/** The key of a card in a list. That of waiting calls stays while they come and go, and so do its ticks. */
export const keyOf = (card: { id: string; calls?: ToolCallsData }) => card.calls?.key ?? card.id;

/** How many decisions some cards ask for. */
export const decisionsIn = (cards: { id: string; calls?: ToolCallsData }[]) =>
  cards.reduce((sum, { calls }) => sum + (calls ? calls.rows.length + calls.more : 1), 0);

/** Joins the cards of the HTTP API, which has one for each call. */
export function joined(cards: CardData[]): CardData[] {
  const byKey = new Map<string, CardData>();
  for (const card of cards) {
    const first = byKey.get(keyOf(card));
    const earlier = first?.calls?.rows ?? [];
    const calls = card.calls && { ...card.calls, rows: [...earlier, ...card.calls.rows] };
    byKey.set(keyOf(card), calls ? { ...(first ?? card), calls } : card);
  }
  return [...byKey.values()];
}

function useIds() {
  const [ids, setIds] = useState<string[]>([]);
  const set = (rows: ToolCallRow[], on: boolean) => {
    const changed = rows.map(({ id }) => id);
    setIds((old) => [...old.filter((id) => !changed.includes(id)), ...(on ? changed : [])]);
  };
  return { has: ({ id }: ToolCallRow) => ids.includes(id), set };
}

export function ToolCalls({ card, calls, acts }: Props) {
  const [showsAll, setShowsAll] = useState(false);
  const ticked = useIds();
  const unfolded = useIds();
  // Else "Approve 1 selected" would turn into a yes to the last row, when a colleague decides the ticked one.
  const hasTicks = useRef(false);
  const total = decisionsIn([card]);
  hasTicks.current ||= total > 1;
  const rows = showsAll ? calls.rows : calls.rows.slice(0, FIRST_ROWS);
  const isOpen = !isDecided(card);
  const allowed = rows.filter((row) => card.live && isOpen && !row.barred);
  const chosen = hasTicks.current ? allowed.filter(ticked.has) : allowed;
  const advice = allowed.every((row) => row.advice) && allowed[0]?.advice;
  const times = total > 1 ? `, ${total} times` : "";
  const heading = `${calls.node} ${isOpen ? "wants" : "asked"} to call ${calls.tool}${times}`;
  return (
    <article class="hx-part card middle tool-calls" data-proposal={card.id} tabIndex={-1} aria-label={heading}>
      <h3>
        {heading} <small class="dim">in {card.run}</small>
      </h3>
      {advice && <p class="warn">{advice}</p>}
      <Rows rows={rows} unfolded={unfolded} ticked={hasTicks.current && allowed.length ? ticked : undefined} />
      {rows.length < calls.rows.length ? (
        <p>
          <Link act={() => setShowsAll(true)}>Show {calls.rows.length - rows.length} more</Link>
        </p>
      ) : (
        calls.more > 0 && <p class="dim">{calls.more} more follow when these are decided.</p>
      )}
      {calls.trust && (
        <p class="dim">
          {calls.trust} {total > 1 && "Approving several at once earns no trust."}
        </p>
      )}
      {allowed.length > 0 ? (
        <Buttons chosen={chosen} ticked={hasTicks.current ? ticked : undefined} unfolded={unfolded} acts={acts} />
      ) : (
        card.live && isOpen && <Barred why={rows[0]?.barred ?? ""} />
      )}
    </article>
  );
}

function gistOf(all: ArgumentData[]): string {
  const cut = (text: string) => (text.length > MAX_GIST.characters ? `${text.slice(0, MAX_GIST.characters)}…` : text);
  const shown = all.slice(0, MAX_GIST.arguments).map(({ name, text }) => `${name}: ${cut(text)}`);
  return shown.join(" · ") + (shown.length < all.length ? " · …" : "");
}

/** In a list, a decided call is folded. */
export function DecidedCall({ card, calls }: { card: Pick<CardData, "id" | "state">; calls: ToolCallsData }) {
  const [isOpened, setOpened] = useState(false);
  const unfolded = useIds();
  const [row] = calls.rows;
  return (
    <details
      class="hx-part decided tool-calls"
      data-proposal={card.id}
      onToggle={(event) => setOpened(event.currentTarget.open)}
    >
      <summary>
        <b class={card.state === "APPLIED" ? "ok" : "bad"}>{row?.status}</b> · {calls.tool} in {calls.node}
        {row?.item && `, item ${row.item}`}
        {!isOpened && <span class="dim call-gist">{gistOf(row?.arguments ?? [])}</span>}
      </summary>
      {isOpened && <Rows rows={calls.rows} unfolded={unfolded} />}
    </details>
  );
}

/** A call where it stands in its conversation. */
export function WaitingCall({ tool, row, acts }: { tool: string; row: ToolCallRow; acts: Acts }) {
  const unfolded = useIds();
  return (
    <div class="waiting-call" role="group" aria-label={`Waiting call of ${tool}`}>
      <code>
        <b>{tool}</b>
      </code>
      <Conversations.Provider value={null}>
        <Rows rows={[row]} unfolded={unfolded} />
      </Conversations.Provider>
      {row.advice && <p class="warn">{row.advice}</p>}
      {row.barred ? <Barred why={row.barred} /> : <Buttons chosen={[row]} unfolded={unfolded} acts={acts} isInner />}
    </div>
  );
}

type Marks = { unfolded: Ids; ticked?: Ids | undefined };

/** `isInner` keeps the keys of a card around it from finding these buttons. */
type ButtonProps = Marks & { chosen: ToolCallRow[]; acts: Acts; isInner?: boolean };

function Buttons({ chosen, ticked, unfolded, acts, isInner = false }: ButtonProps) {
  const { said, failed, say, busy, send } = useAction(acts);
  const [reason, setReason] = useState("");
  const unread = chosen.filter((row) => row.arguments?.some(isLong) && !unfolded.has(row));
  const vote = async (choice: DoVote["choice"]) => {
    if (choice === "request_changes" && !reason.trim()) return say("Say in the text field what should change.");
    const proposals = chosen.map(({ id }): [string, string] => [id, ""]);
    if (await send({ act: "vote_all", proposals, choice, reason })) return undefined;
    ticked?.set(chosen, false);
    return setReason("");
  };
  const button = (choice: DoVote["choice"], label: string) => (
    <button
      type="button"
      class={choice === "approve" ? "primary" : ""}
      data-act={isInner ? undefined : choice}
      disabled={busy || !chosen.length || (choice === "approve" && unread.length > 0)}
      // The second half of a double click could meet the next call.
      onClick={(event) => event.detail < 2 && void vote(choice)}
    >
      {label}
    </button>
  );
  const selected = chosen.length ? `${chosen.length} selected` : "selected";
  return (
    <footer>
      {unread.length > 0 && (
        <p class="read-on">
          <Link act={() => unfolded.set(unread, true)}>Read the long arguments before you approve</Link>
        </p>
      )}
      <input
        class={isInner ? "" : "reason"}
        placeholder="reason, for the model"
        aria-label="Reason"
        value={reason}
        onInput={(event) => setReason(event.currentTarget.value)}
      />
      {button("approve", ticked ? `Approve ${selected}` : "Approve")}
      {button("reject", "Reject")}
      {button("request_changes", "Ask for changes")}
      <Said text={said} failed={failed} />
    </footer>
  );
}

/** The roles are written out, because rows become blocks. */
function Rows({ rows, ticked, unfolded }: Marks & { rows: ToolCallRow[] }) {
  useClock(rows.some((row) => row.deadline !== null));
  const box = useRef<HTMLDivElement>(null);
  const width = useSize(box)?.width ?? 0;
  const all = rows.flatMap((row) => row.arguments ?? []);
  const names = [...new Set(all.map(({ name }) => name))];
  const isNumber = (name: string) => all.every((one) => one.name !== name || one.is_number);
  const isStacked = (rows.length === 1 && !ticked) || width < (names.length + OTHER_COLUMNS) * COLUMN_WIDTH;
  const unvoted = rows.filter((row) => !row.barred && !row.has_voted);
  const which = `all ${unvoted.length} ${rows.some((row) => row.has_voted) ? "without your vote" : "shown"}`;
  const tickedAll = unvoted.length ? ticked : undefined;
  return (
    <div ref={box} class={isStacked ? "call-rows stacked" : "call-rows"}>
      <table role="table" aria-label="Calls">
        <thead role="rowgroup">
          <tr role="row">
            <th role="columnheader" class="which">
              <Tick rows={unvoted} ticked={tickedAll} label={`Select ${which}`}>
                {tickedAll ? which : !isStacked && "call"}
              </Tick>
            </th>
            {names.map((name) => (
              <th role="columnheader" key={name} class={isNumber(name) ? "number" : ""}>
                {name}
              </th>
            ))}
            {rows.some((row) => row.votes.length) ? <th role="columnheader">votes</th> : <td role="cell" />}
            <td role="cell" />
          </tr>
        </thead>
        {rows.map((row) => (
          <Row key={row.id} row={row} names={names} ticked={ticked} unfolded={unfolded} />
        ))}
      </table>
    </div>
  );
}

type TickProps = { rows: ToolCallRow[]; ticked: Ids | undefined; label: string; children: ComponentChildren };

const Tick = ({ rows, ticked, label, children }: TickProps) =>
  ticked ? (
    <label>
      <input
        type="checkbox"
        aria-label={label}
        checked={rows.every(ticked.has)}
        onChange={(event) => ticked.set(rows, event.currentTarget.checked)}
      />
      {children}
    </label>
  ) : (
    <>{children}</>
  );

function Row({ row, names, ticked, unfolded }: Marks & { row: ToolCallRow; names: string[] }) {
  const conversations = useContext(Conversations);
  const isOpened = conversations?.opened === row.id;
  const name = row.item ? `item ${row.item}` : row.id;
  const unfold = unfolded.has(row) ? undefined : () => unfolded.set([row], true);
  return (
    <tbody role="rowgroup" data-call={row.id}>
      <tr role="row">
        <th role="rowheader" class="which">
          <Tick rows={[row]} ticked={row.barred ? undefined : ticked} label={`Select ${name}`}>
            {name}
          </Tick>
        </th>
        {names.map((head) => (
          <Argument key={head} of={row.arguments?.find((one) => one.name === head)} unfold={unfold} />
        ))}
        <td role="cell" class="opinions">
          {!row.arguments && <p class="dim">Its arguments are hidden from you.</p>}
          {row.votes.map((vote) => (
            <Vote key={vote.voter} {...vote} />
          ))}
          {row.status && <p class="dim">{row.status}</p>}
          {row.deadline !== null && <p class="warn">The vote ends in {duration(Math.max(0, row.deadline - now()))}</p>}
        </td>
        <td role="cell" class="way-in">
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
        </td>
      </tr>
      {row.item_preview && (
        <tr role="row">
          <td role="cell" colSpan={names.length + OTHER_COLUMNS} class="below">
            <div class="item-preview dim" title={row.item_preview}>
              Item: <bdi>{row.item_preview}</bdi>
            </div>
          </td>
        </tr>
      )}
      {(row.why_person || isOpened) && (
        <tr role="row">
          <td role="cell" colSpan={names.length + OTHER_COLUMNS} class="below">
            <div>
              {row.why_person && <p class="warn">{row.why_person}.</p>}
              {row.done_before.map((line, k) => (
                <p key={k}>
                  Done before: <code>{line}</code>
                </p>
              ))}
              {isOpened && conversations.draw(ticked ? "" : row.id)}
            </div>
          </td>
        </tr>
      )}
    </tbody>
  );
}

function Argument({ of, unfold }: { of: ArgumentData | undefined; unfold: (() => void) | undefined }) {
  if (!of) return <td role="cell" />;
  const isFolded = unfold && isLong(of);
  return (
    <td role="cell" class={of.is_number ? "argument number" : "argument"} data-head={of.name}>
      <div>
        <bdi dir="ltr">{isFolded ? `${beginningOf(of.text)}… ` : of.text}</bdi>
        {isFolded && <Link act={unfold}>Read all {of.text.length.toLocaleString("en")} characters</Link>}
      </div>
    </td>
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
