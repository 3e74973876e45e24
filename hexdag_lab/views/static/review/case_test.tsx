// What a proposal would have done: its test on a queue's past cases, or its trial in an ordinary run.

import { type ComponentChildren, type ComponentType, createContext } from "preact";
import { useContext, useState } from "preact/hooks";
import { ChangedItemList } from "../items/changed.tsx";
import { ChangedActionList } from "../items/changed_actions.tsx";
import type { CardData, CaseCountRow, CaseReport, OfferData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { type Column, Table } from "../table/table.tsx";
import { Link, Said } from "./controls.tsx";
import { useAction } from "./hooks.ts";

type Props = { card: CardData; acts: Acts };
type Chosen = { title: string; keys: string[] };
export type CasesProps = Chosen & { proposal: string; current: string; close: () => void };

/** Draws opened cases. A saved report and JupyterLab's side bar cannot read them. */
export const CaseViewer = createContext<ComponentType<CasesProps> | null>(null);

export function Tested({ card, acts }: Props) {
  const { test, trial } = card;
  if (test) return <CaseTest card={card} acts={acts} test={test} />;
  if (!trial?.actions.length && !trial?.items.length && !trial?.values?.length) return null;
  return (
    <section class="case-test" aria-label="Trial">
      <p class="test-head">
        <b>What its trial has changed</b>
      </p>
      {trial.values?.map(([node, before, after]) => (
        <p key={node}>
          <code>{node}</code> {before && before !== after && [<bdi class="dim">{before}</bdi>, " → "]}
          <bdi>{after}</bdi>
          {before === after && <span class="dim"> (reads as before)</span>}
        </p>
      ))}
      {trial.actions.map((actions) => (
        <ChangedActionList key={actions.node} of={actions} />
      ))}
      {trial.items.map((items) => (
        <ChangedItemList key={items.node} of={items} names={["run", "trial"]} />
      ))}
    </section>
  );
}

function CaseTest({ card, acts, test }: Props & { test: CaseReport }) {
  const Cases = useContext(CaseViewer);
  const [chosen, choose] = useState<Chosen>();
  const link = (text: ComponentChildren, title: string, keys: string[]) => (
    <Link act={Cases && keys.length ? () => choose({ title, keys }) : undefined}>{text}</Link>
  );
  const proposed = (row: CaseCountRow) =>
    row.current === row.proposed ? row.proposed : <b class={row.tone}>{row.proposed}</b>;
  const difference = ({ label, note, differing }: CaseCountRow) => {
    const text = note || (Cases && differing.length ? "Read them" : "");
    return text && link(text, `${label}: those that differ`, differing);
  };
  const columns: Column<CaseCountRow>[] = [
    { head: "cases", kind: "note", cell: (row) => link(row.label, row.label, row.keys) },
    { head: test.current, kind: "number", cell: (row) => link(row.current, row.label, row.keys) },
    { head: "proposed", kind: "number", cell: (row) => link(proposed(row), row.label, row.keys) },
    { head: "difference", cell: difference },
  ];
  return (
    <section class="case-test" aria-label="Test" data-status={test.status}>
      <p class="test-head" role="status">
        <b class={test.tone}>{test.headline}</b> <span class="dim">{test.about}</span>
      </p>
      {test.rows.length > 0 && <Table label="Counts of the test" columns={columns} rows={test.rows} look="counts" />}
      <div class="test-groups">
        {test.groups.map(({ text, tone, keys, why }) => (
          <span class={why && "explained"}>
            {link(<span class={tone}>{text}</span>, text, keys)} {why}
          </span>
        ))}
      </div>
      {test.verdict && <p class="dim">{test.verdict}</p>}
      {card.live && <Offers card={card} acts={acts} />}
      {Cases && chosen && (
        <Cases
          key={chosen.title}
          {...chosen}
          proposal={card.id}
          current={test.current}
          close={() => choose(undefined)}
        />
      )}
    </section>
  );
}

function Offers({ card: { offers = [], id, seen, source, test }, acts }: Props) {
  const { said, busy, send } = useAction(acts);
  const [warned, warn] = useState<OfferData>();
  const start = ({ cases }: OfferData) => {
    warn(undefined);
    void send({ act: "try", proposal: id, seen, cases });
  };
  if (!offers.length) return null;
  if (warned) {
    return (
      <div class="test-offers" role="alert">
        <p class="warn">{warned.warning}</p>
        <button type="button" onClick={() => start(warned)}>
          Test anyway
        </button>
        <Link act={() => warn(undefined)}>Cancel</Link>
      </div>
    );
  }
  return (
    <div class="test-offers">
      {offers.map((offer) => (
        <button
          type="button"
          class={test?.status === "ended" ? "" : "leading"}
          title="Runs the proposed code, so read it first. Marked actions are only listed."
          disabled={busy || !source || Boolean(offer.why_not)}
          onClick={() => (offer.warning ? warn(offer) : start(offer))}
        >
          {offer.label}
        </button>
      ))}
      <span class="dim">{offers[0]?.why_not}</span>
      <Said text={said} />
    </div>
  );
}
