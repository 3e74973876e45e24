// Draws the board into an element of any host, as review/mount.tsx does with the diff and the cards.

import type { BoardMessage, ToPage, ToServer } from "../messages.d.ts";
import { mount } from "../review/mount.tsx";
import { TABLE_STYLE } from "../review/styles.ts";
import STYLE from "./board.css";
import { Board, type BoardChannel } from "./board.tsx";

export type MountedBoard = { receive(message: ToPage): void; dispose(): void };

/**
 * Adds a board to `el`. The host carries the messages: `say` goes to a `BoardSession`, whose answers go to `receive`.
 * `selects` gets the id of each experiment that the user selects.
 */
export function board(el: ParentNode, say: (message: ToServer) => void, selects?: (id: string) => void): MountedBoard {
  const listeners = new Set<(message: BoardMessage) => void>();
  const waiting = new Map<number, (text: string) => void>();
  let count = Math.floor(Math.random() * 1e9); // several views of one widget get each other's answers
  const channel: BoardChannel = {
    say,
    listen(hear) {
      listeners.add(hear);
      return () => listeners.delete(hear);
    },
    acts: (action) =>
      new Promise((done) => {
        waiting.set(++count, done);
        say({ t: "do", n: count, ...action });
      }),
  };
  const view = mount(el, TABLE_STYLE + STYLE, () => <Board channel={channel} selects={selects} />);
  view.update(undefined);
  return {
    receive(message) {
      if (message.t === "ledger") for (const hear of listeners) hear(message);
      if (message.t === "there" && listeners.size) say({ t: "board" });
      if (message.t === "done") {
        waiting.get(message.n)?.(message.text);
        waiting.delete(message.n);
      }
    },
    dispose() {
      view.dispose();
      say({ t: "bye" });
    },
  };
}
