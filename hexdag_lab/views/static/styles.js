// The style of all components, for whichever host draws them: the dashboard, a cell or a report.

import CONVERSATION from "./conversation/conversation.css";
import LANES from "./conversation/lanes.css";
import DISCUSSION from "./discussion/discussion.css";
import FILE from "./file/file.css";
import FINDINGS from "./findings/findings.css";
import HEALTH from "./health/health.css";
import ITEM_TABLE from "./items/items.css";
import ITEMS from "./node/items.css";
import NOTES from "./node/notes.css";
import PAGES from "./pages/pages.css";
import { REVIEW_STYLE } from "./review/styles.ts";
import DOCK from "./run/dock.css";
import HEADER from "./run/header.css";
import RUN from "./run/run.css";
import BOARD from "./study/board.css";
import CELL from "./study/cell.css";
import WAVES from "./waves/cell_waves.css";
import WORKBENCH from "./workbench/workbench.css";

export const STYLES = [
  WORKBENCH,
  RUN,
  HEADER,
  PAGES,
  REVIEW_STYLE,
  BOARD,
  CELL,
  WAVES,
  FILE,
  DISCUSSION,
  CONVERSATION,
  LANES,
  ITEMS,
  NOTES,
  ITEM_TABLE,
  HEALTH,
  DOCK,
  FINDINGS,
].join("\n");
