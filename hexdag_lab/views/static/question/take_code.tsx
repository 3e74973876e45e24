// *Take the code*: puts an answer's function in place of its question, or else shows it to copy. Nothing is run.

import { useEffect, useRef, useState } from "preact/hooks";
import type { CellEdit, TakenCode } from "../messages.d.ts";
import { Link, Said } from "../review/controls.tsx";
import { findNotebook } from "../study/find_notebook.ts";
import { PythonCode } from "../text/code.tsx";
import type { QuestionBench } from "./bench.d.ts";

const OUTSIDE = "Read it before you run it: it then runs in your kernel, outside the sandbox.";

const reversed = (edit: CellEdit): CellEdit => ({
  ...edit,
  old: edit.new,
  new: edit.old,
});

export function useTaking(bench: QuestionBench) {
  const [taken, setTaken] = useState<TakenCode | string>("");
  const [isInCell, setInCell] = useState(false);
  const [own, ...others] = typeof taken === "string" ? [] : taken.edits;

  // The editor undoes one cell at a time, but the other cells fit only one of the two texts of this one.
  useEffect(() => {
    const notebook = findNotebook(bench.box);
    if (!own || !notebook) return undefined;
    let wasTaken = true;
    const follow = () => {
      const state = notebook.stateOf(own);
      if (state === "edited" || (state === "after") === wasTaken) return;
      wasTaken = !wasTaken;
      setInCell(wasTaken);
      for (const edit of others) notebook.replace([wasTaken ? edit : reversed(edit)]);
    };
    return notebook.observe(() => queueMicrotask(follow));
  }, [taken]);

  const take = async () => {
    const notebook = findNotebook(bench.box);
    const cellsNow = () => notebook?.cellsAround?.((bench.box.getRootNode() as ShadowRoot).host) ?? [];
    const cells = cellsNow();
    const answer = await bench.acts({ t: "question", ask: "take", cells });
    if (typeof answer === "string" || answer.edits.length === 0) return setTaken(answer);
    // A busy kernel answers late, and the user may have typed meanwhile.
    if (JSON.stringify(cellsNow()) !== JSON.stringify(cells) || !notebook?.replace(answer.edits)) {
      return setTaken("The notebook has changed meanwhile, so nothing was replaced. Press Take the code again.");
    }
    setInCell(true);
    return setTaken(answer);
  };
  const undo = () => {
    if (own && !findNotebook(bench.box)?.replace([reversed(own)])) setTaken("This cell was edited since, so it stays.");
  };
  return { taken, isInCell, take, undo, close: () => setTaken("") };
}

export function Taken({ taking: { taken, isInCell, undo, close } }: { taking: ReturnType<typeof useTaking> }) {
  const message = useRef<HTMLParagraphElement>(null);
  useEffect(() => message.current?.focus(), [taken]); // the button that had the focus is gone
  if (typeof taken === "string") return <Said text={taken} />;
  if (taken.edits.length === 0) return <CodeToCopy of={taken} close={close} />;
  if (!isInCell) return null;
  return (
    <p ref={message} role="status" class="question-taken" tabIndex={-1}>
      <b>The cell now has the code.</b> {[OUTSIDE, ...taken.remarks].join(" ")} <Link act={undo}>Undo</Link>
    </p>
  );
}

function CodeToCopy({ of, close }: { of: TakenCode; close: () => void }) {
  const [label, setLabel] = useState("Copy");
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(of.code);
      setLabel("Copied");
    } catch {
      setLabel("Select the code to copy it"); // only a secure page has a clipboard
    }
  };
  return (
    <div class="question-taken" role="group" aria-label="Code to copy">
      <p role="status">
        <b>Copy this code in place of the question.</b> {[OUTSIDE, ...of.remarks].join(" ")}{" "}
        <Link act={() => void copy()}>{label}</Link> · <Link act={close}>Close</Link>
      </p>
      <PythonCode code={of.code} />
    </div>
  );
}
