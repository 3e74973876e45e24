// Draws the diff and the cards into an element of any host, as often on a page as it likes.
//
// Each stands in a shadow root of its own. It is light or dark like the background behind it, and a host can set
// --hexdag-ink, --hexdag-paper and the other variables of base.css.

import { type ComponentChild, render } from "preact";
import type { CardData, DiffData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Card, type CardProps } from "./card.tsx";
import { Diff } from "./diff.tsx";
import { keepFocus } from "./focus.ts";
import { type Asked, Questions } from "./question.tsx";
import { CARD_STYLE, DIFF_STYLE } from "./styles.ts";
import { suppressShortcuts } from "./shortcuts.ts";
import { followTheme } from "./theme.ts";

export type Mounted<Data> = { update(data: Data): void; dispose(): void };
export type Decisions = { cards: CardData[]; questions?: Asked[] };

/** Adds a component to `el`. It is empty until the first `update`. */
export function mount<Data>(el: ParentNode, style: string, draw: (data: Data) => ComponentChild): Mounted<Data> {
  const host = document.createElement("div");
  const box = Object.assign(document.createElement("div"), { className: "hx-root" });
  const root = host.attachShadow({ mode: "open" });
  root.append(Object.assign(document.createElement("style"), { textContent: style }), box);
  suppressShortcuts(host);
  keepFocus(root);
  el.append(host);
  const stopFollowing = followTheme(host, box);
  return {
    update: (data) => render(draw(data), box),
    dispose() {
      stopFollowing();
      render(null, box);
      host.remove();
    },
  };
}

/** A diff, as `ShownDiff.as_data` of views/model/shown_diff.py gives it. */
export const diff = (el: ParentNode): Mounted<DiffData> => mount(el, DIFF_STYLE, (data) => <Diff of={data} />);

/** Cards, as `decision` of views/model/decision.py gives them. Only those with `live` have buttons. */
export function cards(
  el: ParentNode,
  acts: Acts,
  form: Pick<CardProps, "compact" | "folded"> = {},
): Mounted<Decisions> {
  return mount(el, CARD_STYLE, (data) => [
    <Questions all={data.questions ?? []} acts={acts} />,
    data.cards.map((card) => <Card key={card.id} card={card} acts={acts} {...form} />),
  ]);
}
