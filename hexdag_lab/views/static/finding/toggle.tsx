// The link that opens and closes a fold.

import { Sign } from "../graph/states.tsx";

export const Toggle = ({ label, isOpen, set }: { label: string; isOpen: boolean; set: (isOpen: boolean) => void }) => (
  <button type="button" class="link finding-fold" aria-expanded={isOpen} onClick={() => set(!isOpen)}>
    <Sign shape={isOpen ? "open" : "folded"} />
    {label}
  </button>
);
