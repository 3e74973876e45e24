// What waits for a decision, as a list with a line for each, of which one is open.
// Only the open one has buttons, and no other takes its place under the pointer or the focus.

import { ChevronDown, ChevronRight } from "lucide-preact";
import type { ComponentChildren, RefObject } from "preact";
import { useEffect, useLayoutEffect, useReducer, useRef } from "preact/hooks";
import type { Acts } from "../pages/actions.d.ts";
import { Link } from "../review/controls.tsx";

export type Decision = {
  key: string;
  /** The id of its proposal, if the graph draws that. */
  proposal?: string;
  line: ComponentChildren;
  card: (acts: Acts) => ComponentChildren;
};
export type DecisionListState = ReturnType<typeof useDecisionList>;

const OPEN_CARD = ".slot:not([hidden]) > [tabindex]";
const OUTCOME_MS = 2000; // for which the viewer's own decision keeps its place
const OTHERS_OUTCOME_MS = 6000; // the same for a colleague's, if nothing else waits
const STEPS: Record<string, number> = { j: 1, n: 1, k: -1, p: -1 };

/** `waiting` has the most urgent first. On a page, a list `growsDown`; in the dock, it grows up. */
export function useDecisionList(waiting: Decision[], growsDown = false) {
  const frame = useRef<HTMLElement>(null);
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  const state = useRef({
    listed: [] as Decision[],
    openKey: "",
    /** Cards stay drawn once they were open, so that they keep what was typed into them. */
    drawnKeys: new Set<string>(),
    /** The open one is decided, and still has its place, even if another call of its tool waits by now. */
    isOver: false,
    hasActed: false,
    wantsFocus: false,
  }).current;
  const place = usePlace(frame);
  const find = (key: string) => waiting.find((decision) => decision.key === key);
  // The page is still that of the last drawing, so this is what the viewer is about to click.
  const isPointed = Boolean(frame.current?.matches(":hover"));
  const hasFocus = Boolean(frame.current?.matches(":focus-within"));
  if (state.openKey && !state.isOver && !find(state.openKey)) {
    state.isOver = isPointed || hasFocus;
    state.wantsFocus = hasFocus; // or the next letter of a reason would be a shortcut
    if (!state.isOver) state.openKey = "";
  }
  const arrivals = waiting.filter(({ key }) => !state.listed.some((old) => old.key === key));
  const isChanged = arrivals.length > 0 || state.listed.some(({ key }) => !find(key));
  const isHeld = state.isOver || (Boolean(state.openKey) && (isPointed || isTyping(frame.current)));
  if (!isHeld) place.release();
  else if (isChanged) place.hold();
  // New lines come where they leave the open card's buttons in their place.
  const earlier = state.listed.map((old) => find(old.key) ?? old);
  const held = growsDown ? [...earlier, ...arrivals] : [...arrivals, ...earlier];
  state.listed = isHeld ? held : waiting;
  if (state.isOver && !isPointed) state.listed = state.listed.filter(({ key }) => key === state.openKey || find(key));
  state.openKey ||= waiting[0]?.key ?? "";
  state.drawnKeys = new Set([...state.drawnKeys, state.openKey].filter(find));
  if (state.isOver) state.drawnKeys.delete(state.openKey);

  /** Without a key, it opens the most urgent one. */
  const open = (key = "", wantsFocus = true) => {
    place.release();
    // The list is about to go, and the focus would fall to the page's body.
    if (wantsFocus && !waiting.length)
      focusOn(frame.current?.closest(".run, .page"), "[role=tab][aria-selected=true], h2[tabindex]");
    Object.assign(state, { openKey: key, listed: waiting, isOver: false, hasActed: false });
    state.wantsFocus = wantsFocus && waiting.length > 0; // a card that comes later must not take the keyboard
    redraw(undefined);
  };
  return { frame, state, waiting, find, open, ...place, redraw: () => redraw(undefined) };
}

/** Returns the boxes whose heights decide where the open card's buttons are: what is above the dock, and the dock's body. */
function boxesAround(list: HTMLElement | null): HTMLElement[] {
  const above = list?.closest(".stage")?.querySelector<HTMLElement>(":scope > :not(.dock, [hidden])");
  return above && list?.parentElement ? [above, list.parentElement] : [];
}

/** While the list holds its place, a graph that grows does not push it down, and a card that shrinks leaves a gap. */
function usePlace(frame: RefObject<HTMLElement | null>) {
  const held = useRef<HTMLElement[]>([]);
  const hold = () => {
    held.current = boxesAround(frame.current);
    const heights = held.current.map((box) => box.getBoundingClientRect().height);
    held.current.forEach((box, k) => (box.style.flex ||= `0 1 ${heights[k]}px`));
  };
  return {
    hold,
    holdOnce: () => void (held.current.length || hold()),
    /** What the viewer unfolds in a card may take more room. */
    letGrow: () => held.current[1]?.style.removeProperty("flex"),
    release: () => held.current.splice(0).forEach((box) => box.style.removeProperty("flex")),
  };
}

function focusOn(scope: Element | null | undefined, selector: string) {
  scope?.querySelector<HTMLElement>(selector)?.focus({ preventScroll: true });
}

function isTyping(frame: HTMLElement | null): boolean {
  return Boolean(frame?.querySelector<HTMLInputElement>("input:focus, textarea:focus")?.value);
}

type Props = {
  list: DecisionListState;
  acts: Acts;
  /** Whether there is only room for the lines. */
  isFolded?: boolean;
  hasKeys: boolean;
  onOpen?: (decision: Decision) => void;
  outcomeOf: (decision: Decision) => ComponentChildren;
};

export function DecisionList({ list, acts, isFolded, hasKeys, onOpen, outcomeOf }: Props) {
  const { frame, state, waiting, find } = list;
  const { listed, openKey, isOver } = state;
  const place = isFolded ? listed.length : listed.findIndex(({ key }) => key === openKey);
  const openOne = listed[place];
  const open = (decision: Decision) => {
    list.open(decision.key);
    onOpen?.(decision);
  };
  const actAndNote: Acts = (action) => {
    state.hasActed = true;
    return acts(action).finally(() => setTimeout(() => (state.hasActed = false), OUTCOME_MS));
  };
  useEffect(() => {
    if (!isOver || (!state.hasActed && waiting.length)) return undefined;
    const openNext = () => list.open("", Boolean(frame.current?.matches(":focus-within")));
    const timer = setTimeout(openNext, state.hasActed ? OUTCOME_MS : OTHERS_OUTCOME_MS);
    return () => clearTimeout(timer);
  }, [isOver, waiting.length > 0]);
  useLayoutEffect(() => list.release, []);
  useLayoutEffect(() => {
    if (state.wantsFocus) focusOn(frame.current, OPEN_CARD);
    state.wantsFocus = false;
  });
  const onPointerLeave = ({ pointerType }: PointerEvent) => {
    if (pointerType === "touch") return;
    list.release();
    if (isOver && (state.hasActed || !frame.current?.matches(":focus-within"))) list.open("", false);
    else list.redraw();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const step = STEPS[event.key];
    const isInField = (event.target as Element).matches("input, textarea, select, .talk *");
    const isInterrupted = isOver && !state.hasActed; // the viewer may still be typing a reason
    if (!step || !hasKeys || isInField || isInterrupted || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    const next = waiting.at((waiting.findIndex(({ key }) => key === openKey) + step) % waiting.length);
    if (next) open(next);
  };
  const lines = (decisions: Decision[]) => (
    <div class="hx-part decision-lines">
      {decisions.map((decision) => (
        <button
          type="button"
          key={decision.key}
          aria-expanded={false}
          disabled={!find(decision.key)}
          onClick={() => open(decision)}
        >
          <ChevronRight size={14} />
          {decision.line}
          {!find(decision.key) && <span class="missing">no longer waits</span>}
        </button>
      ))}
    </div>
  );
  return (
    <section
      class="decision-list"
      aria-label="Open decisions"
      ref={frame}
      onClick={({ target }) => (target as Element).matches(".link") && list.letGrow()}
      onPointerMove={({ pointerType }) => pointerType !== "touch" && list.holdOnce()}
      onPointerLeave={onPointerLeave}
      onKeyDown={onKeyDown}
    >
      {lines(listed.slice(0, place))}
      <div class="open-decision" hidden={!openOne}>
        {listed.length > 1 && <ChevronDown size={14} />}
        {waiting
          .filter(({ key }) => state.drawnKeys.has(key))
          .map(({ key, card }) => (
            <div key={key} class="slot" hidden={key !== openKey}>
              {card(actAndNote)}
            </div>
          ))}
        {isOver && openOne && (
          <div class="slot">
            {/* As a card without buttons, it takes the keys that were meant for the decided one. */}
            <div class="card outcome" tabIndex={-1} role="status">
              {outcomeOf(openOne)}
              <Link act={() => list.open()}>{waiting.length ? "Open the next decision" : "Close"}</Link>
            </div>
          </div>
        )}
      </div>
      {lines(listed.slice(place + 1))}
    </section>
  );
}
