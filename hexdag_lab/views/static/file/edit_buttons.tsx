// What the card of an edit advises, as buttons: to go back to an accepted version, or to keep the edit anyway.

import { useState } from "preact/hooks";
import type { EditChoices, FileHistoryData, RestoredData } from "../messages.d.ts";
import { Said } from "../review/controls.tsx";
import { type HistoryBench, restoreVersion } from "./history.tsx";

type Props = {
  of: EditChoices;
  history: FileHistoryData | undefined;
  bench: HistoryBench;
  /** Whether going back is the card's main button. */
  isMain: boolean;
  onRestored: (restored: RestoredData) => void;
};

export function EditButtons({ of: { go_back_to: back, accept }, history, bench, isMain, onRestored }: Props) {
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState("");
  if (!history || history.barred) return null;
  const press = (act: () => Promise<RestoredData | string>) => async () => {
    setBusy(true);
    const answer = await act();
    setBusy(false);
    setError(typeof answer === "string" ? answer : "");
    if (typeof answer !== "string") onRestored(answer);
  };
  const keep = (version: number) => bench.acts({ t: "history", ask: "accept", file: history.file, version });
  return (
    <>
      <Said text={error} />
      {accept !== null && (
        <button type="button" disabled={isBusy} onClick={press(() => keep(accept))}>
          Keep anyway
        </button>
      )}
      {back !== null && (
        <button
          type="button"
          class={isMain ? "leading" : ""}
          disabled={isBusy}
          title="Your present code stays in the history."
          onClick={press(() => restoreVersion(history, bench, back))}
        >
          Go back to v{back}
        </button>
      )}
    </>
  );
}
