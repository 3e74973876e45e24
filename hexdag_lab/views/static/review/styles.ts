// The styles of the diff, the table, the card and the page Review, for a shadow root.

import ASSUMPTIONS from "../finding/assumptions.css";
import FINDING from "../finding/finding.css";
import GRAPH from "../graph/graph.css";
import TABLE from "../table/table.css";
import MARKDOWN from "../text/markdown.css";
import WORDS from "../text/word_diff.css";
import ANSWER from "./answer_card.css";
import BASE from "./base.css";
import CARD from "./card.css";
import TEST from "./case_test.css";
import ROWS from "./changed_rows.css";
import DIFF from "./diff.css";
import REVIEW from "./review.css";
import TOOLS from "./tool_calls.css";

export const DIFF_STYLE = BASE + DIFF + WORDS;
export const TABLE_STYLE = DIFF_STYLE + TABLE;
export const CARD_STYLE = TABLE_STYLE + CARD + TEST + ROWS + TOOLS + MARKDOWN + FINDING + ASSUMPTIONS + ANSWER;
export const REVIEW_STYLE = CARD_STYLE + REVIEW + GRAPH;
