// The styles of the diff, the card and the page Review, for a shadow root.

import BASE from "./base.css";
import CARD from "./card.css";
import DIFF from "./diff.css";
import REVIEW from "./review.css";

export const DIFF_STYLE = BASE + DIFF;
export const CARD_STYLE = DIFF_STYLE + CARD;
export const REVIEW_STYLE = CARD_STYLE + REVIEW;
