// What a finished run has made: the results of the nodes that no other node reads.

import type { Shown } from "../node/data.d.ts";
import { Preview } from "../node/preview.tsx";
import type { Go } from "../pages/actions.d.ts";
import { Link } from "../review/controls.tsx";

/** As views/model/final_results.py makes it. */
type FinalResult = { node: string; result: Shown; is_map: boolean; stale: string };

export const FinalResults = ({ all, go }: { all: FinalResult[]; go: Go }) => (
  <section class="final-results" aria-label="Result of the run" tabIndex={0}>
    {all.map(({ node, result, is_map, stale }) => (
      <div key={node}>
        <Link act={() => go({ node, group: [] })}>{is_map ? `All items of ${node}` : `Result of ${node}`}</Link>
        {stale && <p class="warn">Stale: {stale}</p>}
        <Preview shown={result} />
      </div>
    ))}
  </section>
);
