// The page Studies: the board of one study, and a choice of the others.

import type { StudiesData } from "../messages.d.ts";
import type { Go } from "../pages/actions.d.ts";
import { Board, type BoardChannel } from "./board.tsx";

export function Studies({ data, channel, go }: { data: StudiesData; channel: BoardChannel; go: Go }) {
  const { study, studies, key } = data;
  return (
    <main class="hx-part studies">
      {studies.length > 1 && (
        <label class="dim">
          Study{" "}
          <select value={study} onChange={(event) => go({ page: "Studies", study: event.currentTarget.value })}>
            {studies.map((id) => (
              <option key={id}>{id}</option>
            ))}
          </select>
        </label>
      )}
      {study ? (
        <Board key={`${study} ${key}`} study={study} channel={channel} go={go} />
      ) : (
        <>
          <h2>Studies</h2>
          <p class="dim">
            No study yet. In one, agents try changes in a sandbox, and the best comes to you with its evidence. Open one
            in a notebook: <code>run.improve("evaluate.rmse", may_change=["model"])</code>
          </p>
        </>
      )}
    </main>
  );
}
