// What the view around a review changes in it. The cell of `hx.improve()` writes an approved change itself.

import { type ComponentChildren, createContext } from "preact";
import type { CellPlace } from "../study/notebook.d.ts";

type Overrides = {
  /** Whether the cards of several runs stand together, so that each has to name its own. */
  namesRuns?: boolean;
  /** The label of the button that approves. */
  approve?: string;
  /** Stands in the place of the outcome and the command to pull, once the proposal is applied. */
  applied?: ComponentChildren;
  /** Whether the user has taken the applied change back. */
  isUndone?: boolean;
  /** Stands below the advice, and offers another experiment. */
  alternative?: ComponentChildren;
  /** Leads to a cell, such as that of a finding. */
  reveal?: ((place: CellPlace) => void) | undefined;
  /** Starts a search whose agents may add features. */
  addFeatures?: (() => unknown) | undefined;
};

export const Host = createContext<Overrides>({});
