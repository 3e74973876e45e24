// The button *Take this version*. It is part of a cell's output, so it needs no extension and no running kernel.

/**
 * @typedef {object} Editor The part of CodeMirror's `EditorView` that is used.
 * @property {{ doc: { toString(): string } }} state
 * @property {(edit: { changes: { from: number, to: number, insert: string } }) => void} dispatch
 */

/** @param {Element} content */
function editorOf(content) {
  // CodeMirror keeps its view on the element, under a name that depends on its release.
  const { cmTile, cmView } = /** @type {{ cmTile?: { view: Editor }, cmView?: { view: Editor } }} */ (content);
  return (cmTile ?? cmView)?.view;
}

class TakeVersion extends HTMLElement {
  connectedCallback() {
    if (this.hasChildNodes() || !this.closest(".jp-Notebook")) return;
    const button = document.createElement("button");
    button.className = "jp-mod-styled jp-mod-accept";
    button.textContent = "Take this version";
    button.addEventListener("click", () => this.replaceChildren(this.take()));
    this.append(button);
  }

  /** Replaces the text of all cells or of none, and returns what to tell the user. */
  take() {
    const cells = [this.closest(".jp-Cell"), ...(this.closest(".jp-Notebook")?.querySelectorAll(".jp-CodeCell") ?? [])];
    const contents = cells.flatMap((cell) => cell?.querySelector(".jp-InputArea .cm-content") ?? []);
    const editors = contents.flatMap((content) => editorOf(content) ?? []);
    /** @param {string} text */
    const editorWith = (text) => editors.find(({ state }) => state.doc.toString().trimEnd() === text.trimEnd());
    /** @type {[string, string][]} */
    const edits = JSON.parse(this.dataset.edits ?? "[]");
    const steps = [];
    for (const [old, insert] of edits) {
      const editor = editorWith(old);
      if (!editor && editorWith(insert)) continue; // the same offer stands below another cell
      if (!editor) return "A cell was edited since it ran, or is out of view. Copy the text below instead.";
      steps.push({ editor, changes: { from: 0, to: old.trimEnd().length, insert: insert.trimEnd() } });
    }
    for (const { editor, changes } of steps) editor.dispatch({ changes });
    return `Taken. ${this.dataset.next ?? ""}`;
  }
}

if (!customElements.get("hexdag-take-version")) customElements.define("hexdag-take-version", TakeVersion);

export {};
