// The table of a map's items, with the opened one beside it. The server's side is views/session/item_pages.py.

import { useRef, useState } from "preact/hooks";
import { Conversation } from "../conversation/conversation.tsx";
import type { ItemQuery, ItemTablePage, OpenedItem, ShownParts } from "../messages.d.ts";
import { count, Pager } from "../node/pager.tsx";
import type { Acts, Go } from "../pages/actions.d.ts";
import { Failure } from "../workbench/parts.js";
import { ActionOfItem, ActionSummary } from "./changed_actions.tsx";
import { Fields } from "./fields.tsx";
import { type Ask, Grid, nounOf, tableOf, useStep } from "./grid.tsx";
import { CaseRating, rateByKey } from "./rating.tsx";
import { CaseButtons, Stages } from "./stages.tsx";
import { STATES, StateSign } from "./states.tsx";
import { Thread } from "./thread.tsx";
import { Toolbar } from "./toolbar.tsx";

export type ItemParts = Pick<ShownParts, "item_table" | "opened_item" | "items_csv">;

const MAX_BEGINNING = 80; // characters of an item above its conversation, whose prompt mostly repeats it

type Props = { parts: ItemParts; go: Go; acts?: Acts | undefined };

export function Items({ parts, ...rest }: Props) {
  const page = parts.item_table;
  return page ? <ItemsOfMap key={`${page.run} ${page.query.node}`} page={page} parts={parts} {...rest} /> : null;
}

function ItemsOfMap({ page, parts, go, acts }: Props & { page: ItemTablePage }) {
  const box = useRef<HTMLDivElement>(null);
  const [query, setQuery] = useState<ItemQuery>({ ...page.query, csv: 0 });
  const latest = useRef(query); // a delayed search must not undo a click
  const ask: Ask = (change) => {
    latest.current = { ...latest.current, ...change };
    setQuery(latest.current);
    go({ items: latest.current });
  };
  const props = { page, query, ask, table: tableOf(page, query, ask) };
  const isOpened = typeof query.opened === "number";
  const stepBy = useStep(props);
  const focusRows = () => box.current?.querySelector<HTMLElement>(".item-grid")?.focus({ preventScroll: true });
  const close = () => {
    ask({ opened: null });
    focusRows();
  };
  const next = () => {
    if (latest.current.opened !== parts.opened_item?.position) return; // the user has moved on already
    stepBy(1);
    focusRows();
  };
  const onKey = (event: KeyboardEvent) => {
    const target = event.target as HTMLElement;
    if (parts.opened_item?.case && parts.opened_item.position === query.opened) rateByKey(event, box.current);
    if (event.key !== "Escape") return;
    const menu = target.closest(".item-toolbar details[open]");
    if (menu) menu.removeAttribute("open");
    else if (isOpened && !target.matches("input, textarea, select")) close();
  };
  const isSearched = [page.query.search, page.query.tool].some(Boolean);
  const oldVersions = new Set(page.rows.flatMap((row) => (row.old_version ? [`v${row.old_version}`] : [])));
  return (
    <div class="item-table" ref={box} onKeyDown={onKey}>
      {page.dry_run && <p class="dry-run">{page.dry_run}</p>}
      {page.actions && <ActionSummary of={page.actions} />}
      <Toolbar {...props} csv={parts.items_csv} />
      {page.notes.map((note) => (
        <p class="warn">{note}</p>
      ))}
      {query.only === "changed" && <p class="dim">{page.changed?.summary}</p>}
      {oldVersions.size > 0 && (
        <p class="dim">
          Results in grey italics are from {[...oldVersions].join(" and ")}. Those items have no new result yet.
        </p>
      )}
      <div class={isOpened ? "item-halves opened" : "item-halves"} data-tall={isOpened && parts.opened_item?.has_steps}>
        <div class="item-rows">
          <Grid {...props} stepBy={stepBy} />
          <Pager page={page} of={`${nounOf(page)}s`} turn={(first) => ask({ first })} />
          {isSearched && page.total > 0 && page.total <= page.size && <p class="dim">{count(page.total)} found</p>}
        </div>
        {isOpened && parts.opened_item && (
          <Opened
            key={parts.opened_item.position}
            of={parts.opened_item}
            page={page}
            close={close}
            next={next}
            open={(opened) => ask({ opened })}
            acts={acts}
          />
        )}
      </div>
    </div>
  );
}

type OpenedProps = {
  of: OpenedItem;
  page: ItemTablePage;
  close: () => void;
  next: () => void;
  open: (position: number) => void;
  acts: Acts | undefined;
};

function Opened({ of, page, close, next, open, acts }: OpenedProps) {
  const title = `${of.case ? "Case" : "Item"} ${of.key}`;
  const isUnderWay = ["waiting", "running", "asking", "listening"].includes(of.state); // then its decision needs the room
  const showsRating = !isUnderWay || Boolean(of.case?.rating.value) || of.case?.rating.is_offered;
  const status = of.case?.place ? of.case.place : STATES[of.state]?.word;
  const hasChanged = of.result.some(({ before }) => before !== null);
  const heading = hasChanged ? `Result, changed since v${page.changed?.version}` : "Result";
  const subject = of.old?.has_conversation ? { item: of.old.position, version: of.old.version } : { item: of.position };
  const documents = of.item.map(({ text }) => text).filter((text) => text.length > MAX_BEGINNING);
  const shownAbove = documents.map((text) => text.slice(0, MAX_BEGINNING));
  return (
    <section class="opened-item" aria-label={title} tabIndex={0}>
      <div class="item-title">
        <b>{title}</b>
        <StateSign state={of.state} />
        <span class="dim">{[status, of.case?.cost].filter(Boolean).join(" · ")}</span>
        <button type="button" class="link" onClick={close}>
          Close
        </button>
      </div>
      {of.warnings.map((warning) => (
        <p class="warn">{warning}</p>
      ))}
      {of.actions.map((action) => (
        <ActionOfItem {...action} />
      ))}
      {of.case?.thread && <Thread of={of.case.thread} opened={of.position} open={open} />}
      <Fields of={of.item} most={of.has_steps ? MAX_BEGINNING : undefined} />
      {of.failure && <Failure {...of.failure} />}
      {of.result.length > 0 && <h4>{of.old ? `Old result, from v${of.old.version}` : heading}</h4>}
      <div data-old={of.old?.version}>
        <Fields of={of.result} />
      </div>
      {of.case && showsRating && !of.case.is_received && (
        <CaseRating of={of.case} item={of.item} acts={of.case.may_rate ? acts : undefined} next={next} />
      )}
      {of.case?.may_steer && acts && <CaseButtons of={of.case} state={of.state} acts={acts} />}
      {of.case ? (
        <Stages key={of.case.key} of={of.case} run={page.run} hasSteps={of.has_steps} shownAbove={shownAbove} />
      ) : (
        of.has_steps && <Conversation run={page.run} node={page.query.node} {...subject} shownAbove={shownAbove} />
      )}
    </section>
  );
}
