// What the parts of a study's cell get from their host.

import type { HistoryBench } from "../file/history.tsx";
import type { CellEdit, CellRequest } from "../messages.d.ts";
import type { Acts, Go } from "../pages/actions.d.ts";
import type { BoardChannel } from "./board.tsx";

export type CellBench = BoardChannel & {
  go: Go;
  box: HTMLElement;
  acts: Acts &
    ((request: { t: "cell"; ask: "merge"; cells: string[]; proposal: string }) => Promise<CellEdit[] | string>) &
    HistoryBench["acts"] &
    ((request: Omit<CellRequest, "n">) => Promise<string>);
};
