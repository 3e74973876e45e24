// Brings an approved change into the owner's cells: in the open notebook, in another file, or as text to copy.

import { useEffect, useRef, useState } from "preact/hooks";
import type { CellEdit, StudyCellData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Doubts, Link } from "../review/controls.tsx";
import type { CellBench } from "./cell_bench.d.ts";
import { findNotebook } from "./find_notebook.ts";
import { useMergedEdits } from "./merged_edits.ts";
import type { NotebookRequest, OpenNotebook } from "./notebook.d.ts";

export type Update = ReturnType<typeof useUpdate>;
type Props = { update: Update; data: StudyCellData };

const NOT_MEASURED = "The change was merged with your edits, and the merged code has not been measured.";

const reversed = (edit: CellEdit) => ({ ...edit, old: edit.new, new: edit.old });

/** Whether the change is written by the editor of this notebook, and not only into files. */
const needsEditor = (data: StudyCellData) => data.is_here && data.edits.length > 0;
const moduleNames = (data: StudyCellData) => data.modules.map(({ name }) => name);

/** The vote and the new code push the outcome down. If the user has turned to something else, the page stays. */
function keepOutcomeInSight(view: HTMLElement) {
  const { top, bottom } = view.getBoundingClientRect();
  if (bottom > 0 && top < innerHeight / 2) view.querySelector(".review footer")?.scrollIntoView({ block: "nearest" });
}

/** Returns a function that gives the notebook around an element, if our extension runs there. */
function useNotebook(element: HTMLElement, isHere: boolean): () => OpenNotebook | undefined {
  const request = useRef<NotebookRequest>({}).current;
  const notebook = () => {
    // It is asked again and again, because an output is drawn before it is in the page.
    if (isHere) request.notebook ??= findNotebook(element);
    return request.notebook;
  };
  const [, redraw] = useState({});
  useEffect(() => notebook()?.observe(() => redraw({})), [notebook()]);
  useEffect(() => {
    const observer = new IntersectionObserver(() => redraw({}));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return notebook;
}

/**
 * The update of the user's cells. It follows an approval in this view, as soon as the policy agrees.
 * `onSaved` is called when the user's files have got the change, or have lost it again.
 */
export function useUpdate(bench: CellBench, data: StudyCellData, onSaved?: (ask: "pull" | "undo") => void) {
  const notebook = useNotebook(bench.box, data.is_here);
  const merged = useMergedEdits(bench, data, notebook);
  const [approved, setApproved] = useState("");
  const [hasWritten, setHasWritten] = useState(false);
  const [underWay, setUnderWay] = useState<"pull" | "undo" | "">("");
  const [refused, setRefused] = useState({ proposal: "", error: "", ask: "" });
  const written = useRef(false);
  written.current = data.are_files_written ?? written.current; // a later edit does not take the update back
  const writeFiles = async (ask: "pull" | "undo") => {
    const error = await bench.acts({ t: "cell", ask, proposal: data.proposal });
    setRefused({ proposal: data.proposal, error, ask });
    return !error;
  };
  /** Returns whether the user's code has changed. */
  const writeCode = async (ask: "pull" | "undo") => {
    if (!needsEditor(data)) return writeFiles(ask);
    // All or nothing: the modules are written only if the cells can be, and the cells only after the modules.
    const present = await merged.refresh();
    const edits = ask === "undo" ? present.map(reversed) : present;
    const open = notebook();
    if (!open || edits.some((edit) => open.stateOf(edit) === "edited")) return false;
    if (!(await writeFiles(ask))) return false; // also without modules, since this records the version in the history
    return open.replace(edits);
  };
  const change = async (ask: "pull" | "undo") => {
    setHasWritten(true);
    setUnderWay(ask);
    const hasChanged = await writeCode(ask).finally(() => setUnderWay(""));
    if (!hasChanged) return;
    if (needsEditor(data)) await notebook()?.save();
    onSaved?.(ask);
  };
  const write = () => change("pull");
  const undo = () => change("undo");
  useEffect(() => data.picture && notebook()?.keepPicture(data.picture), [data.picture, notebook()]);
  useEffect(() => {
    if (!data.is_applied || approved !== data.proposal) return;
    setApproved("");
    void write().then(() => keepOutcomeInSight(bench.box));
  }, [data.is_applied, approved]);
  const acts: Acts = (action) => {
    if (action.act === "vote") setApproved(action.choice === "approve" ? action.proposal : "");
    return bench.acts(action);
  };
  const edited = data.edits.filter((_, index) => merged.states[index] === "edited");
  const needsRun = data.is_here && (hasWritten || !data.is_earlier);
  const hasOldCode = merged.states.includes("before");
  const hasUndone = refused.proposal === data.proposal && refused.ask === "undo" && !refused.error;
  return {
    underWay: approved === data.proposal ? "pull" : underWay, // the update that follows the vote is about to start
    isUndone: hasUndone && (hasOldCode || !written.current),
    areFilesWritten: written.current,
    wasUndo: refused.ask === "undo",
    needsRun,
    acts,
    write,
    undo,
    notebook,
    edited,
    edits: merged.edits,
    isMerged: merged.isMerged,
    hasOldCode,
    error: refused.proposal === data.proposal ? refused.error : "",
  };
}

/** What has become of an approved change. It stands where Approve was. */
export function UpdateOutcome({ update, data }: Props) {
  const notebook = update.notebook();
  const button = (label: string, onClick: () => unknown, kind = "") => (
    <button type="button" class={kind} onClick={onClick}>
      {label}
    </button>
  );
  if (!data.is_applied) return null;
  if (update.underWay === "undo") return <span>Undoing the change …</span>;
  if (update.underWay === "pull") {
    return (
      <>
        <b class="ok">Approved.</b> Updating your code …
      </>
    );
  }
  const outcome = update.isUndone ? <b>Undone.</b> : <b class="ok">Approved.</b>;
  const kind = update.isUndone ? "" : "primary"; // after an Undo, nothing is left to do
  const modules = moduleNames(data).join(" and ");
  const error = update.error && (
    <span class="warn">
      Nothing was {update.wasUndo ? "undone" : "written"}: {update.error}{" "}
    </span>
  );
  const offer = (what: string) => (
    <>
      {outcome} {error}
      {button(`Update ${what}`, update.write, kind)}
    </>
  );
  // The kernel keeps a module as it was imported.
  const howToRun = modules ? "Restart the kernel and run all cells" : "Run the notebook";
  const runAll = !error && update.needsRun && notebook?.restartAndRunAll;
  const next = (
    <>
      {error || (update.needsRun && `${howToRun} to use the new code. `)}
      {runAll && [button("Restart and run all", runAll), " "]}
      {button("Undo", update.undo)}
    </>
  );
  if (!needsEditor(data)) {
    const files = data.edits.length > 0 ? [data.file, ...moduleNames(data)] : moduleNames(data);
    const names = files.join(" and ");
    if (!update.areFilesWritten) return offer(names);
    return (
      <>
        <b class="ok">{`Approved, and ${names} ${files.length > 1 ? "are" : "is"} updated.`}</b> {next}
      </>
    );
  }
  if (!notebook) return <b class="ok">Approved. Copy the new text below into your cells.</b>;
  if (update.edited.length > 0) {
    const names = update.edited.map(({ name }) => name.split(":")[0]).join(" and ");
    return (
      <>
        <b class="warn">Approved, but you have edited {names} in the same lines.</b> Your edit stays, and nothing is
        overwritten.
      </>
    );
  }
  if (!update.areFilesWritten) return offer(`my cells and ${modules}`);
  if (update.hasOldCode) {
    return (
      <>
        {outcome} Your cells have the old code. {button("Update my cells", update.write, kind)}
      </>
    );
  }
  const links = update.edits.map((edit, index) => {
    const prompt = notebook.promptOf(edit);
    return [index > 0 && ", ", <Link act={() => notebook.reveal(edit)}>{prompt ? `cell [${prompt}]` : "show"}</Link>];
  });
  return (
    <>
      <b class="ok">Approved, and your cells are updated:</b> {links}
      {modules && `, and ${modules}`}. {next}
    </>
  );
}

/** The approved text of each cell that cannot be written, and the prose that is now out of date. */
export function NewText({ update, data }: Props) {
  const areCellsWritable = !needsEditor(data) || (update.notebook() && update.edited.length === 0);
  const isWritable = areCellsWritable && (update.areFilesWritten || !update.error);
  const notes = [...(update.isMerged ? [NOT_MEASURED] : []), ...data.prose];
  return (
    <>
      <Doubts texts={[...data.pull_notes, ...(update.hasOldCode ? [] : notes)]} />
      {!isWritable && [...data.edits, ...data.modules].map((edit) => <TextToCopy key={edit.name} edit={edit} />)}
    </>
  );
}

function TextToCopy({ edit }: { edit: CellEdit }) {
  const code = useRef<HTMLPreElement>(null);
  const [label, setLabel] = useState("Copy");
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(edit.new);
      setLabel("Copied");
    } catch {
      // A page without HTTPS has no clipboard.
      if (code.current) getSelection()?.selectAllChildren(code.current);
      setLabel("Selected; press Ctrl+C");
    }
  };
  return (
    <section class="to-copy">
      <div class="progress-row">
        <p>
          The new text of <b>{edit.name}</b>
        </p>
        <button type="button" onClick={copy}>
          {label}
        </button>
      </div>
      <pre ref={code}>{edit.new}</pre>
    </section>
  );
}
