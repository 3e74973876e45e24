// The style of all components, for whichever host draws them: the dashboard, a cell or a report.

import PAGES from "./pages/pages.css";
import SOURCE from "./source.css";
import WORKBENCH from "./workbench/workbench.css";

export const STYLES = [WORKBENCH, PAGES, SOURCE].join("\n");
