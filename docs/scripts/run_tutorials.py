"""Run tutorials, and save their outputs: `python -m docs.scripts.run_tutorials 01 03`. Without numbers, it runs all.

A node's output is live, so a later repair would replace the failure that the text describes. A cell with the tag
`save-at-once` is therefore saved as it looks when it has run, and one with `save-early` after the next code cell.
All others are saved as they look at the end.

Two tags keep a saved cell short: with `save-picture`, a card is saved as its graph, and with `save-first`, a cell keeps
only its first output.
"""

from __future__ import annotations

import re
import sys
from copy import deepcopy
from pathlib import Path

import nbformat
from nbclient import NotebookClient

NOTEBOOKS = Path(__file__).parents[2] / "notebooks"
WIDGET = "application/vnd.jupyter.widget-view+json"
SCRIPT = re.compile(r"<script\b.*?</script>", re.DOTALL)


def main() -> None:
    for number in sys.argv[1:] or ["[0-9]*"]:
        files = sorted(NOTEBOOKS.glob(f"{number}_*.ipynb"))
        if not files:
            sys.exit(f"there is no tutorial {number}; give its two digits, as in 01")
        for file in files:
            print(file.name, flush=True)
            run_and_save(file)


def run_and_save(file: Path) -> None:
    notebook = nbformat.read(file, as_version=4)
    metadata = dict(notebook.metadata)
    execute(notebook)
    notebook.metadata = metadata  # without this machine's version of Python
    drop_widgets(notebook)
    shorten_tagged_cells(notebook)
    nbformat.write(notebook, file)


def execute(notebook: nbformat.NotebookNode) -> None:
    early_cells = {}

    def copy_tagged_cells(cell_index: int, **_: object) -> None:
        executed = [index for index in range(cell_index + 1) if notebook.cells[index].cell_type == "code"]
        for index, tag in zip(reversed(executed), ["save-at-once", "save-early"], strict=False):
            cell = notebook.cells[index]
            if tag in cell.metadata.get("tags", ()):
                early_cells[index] = deepcopy(cell)

    client = NotebookClient(notebook, record_timing=False, store_widget_state=False, coalesce_streams=True)
    client.on_cell_executed = copy_tagged_cells
    client.execute(cwd=NOTEBOOKS)
    for index, cell in early_cells.items():
        notebook.cells[index] = cell


def drop_widgets(notebook: nbformat.NotebookNode) -> None:
    """A widget needs its kernel. A reader gets the HTML beside it, without scripts, and nothing of a progress bar."""
    for cell in notebook.cells:
        for output in list(cell.get("outputs", ())):
            if "data" not in output:
                continue
            output.data.pop(WIDGET, None)
            if "text/html" in output.data:
                output.data["text/html"] = SCRIPT.sub("", output.data["text/html"])
            # nbval compares the outputs of a question, and counts the empty ones too.
            if not any(output.data.values()) and not cell.source.startswith("%%ask"):
                cell.outputs.remove(output)


def shorten_tagged_cells(notebook: nbformat.NotebookNode) -> None:
    for cell in notebook.cells:
        tags = cell.metadata.get("tags", ())
        if "save-first" in tags:
            del cell.outputs[1:]
        if "save-picture" in tags:
            for output in cell.outputs:
                output.get("data", {}).pop("text/html", None)  # a viewer would prefer it to the picture


if __name__ == "__main__":
    main()
