"""Run tutorials, and save their outputs: `python -m docs.run_tutorials 01 03`. Without numbers, it runs all.

A cell is saved as it looks at the end, so read the diff: in tutorial 7, the repair replaces the failure.
"""

from __future__ import annotations

import sys
from pathlib import Path

import nbformat
from nbclient import NotebookClient

NOTEBOOKS = Path(__file__).parents[1] / "notebooks"
WIDGET = "application/vnd.jupyter.widget-view+json"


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
    client = NotebookClient(notebook, record_timing=False, store_widget_state=False, coalesce_streams=True)
    client.execute(cwd=NOTEBOOKS)
    notebook.metadata = metadata  # without this machine's version of Python
    drop_widgets(notebook)
    nbformat.write(notebook, file)


def drop_widgets(notebook: nbformat.NotebookNode) -> None:
    """A widget needs its kernel. A reader gets the HTML beside it, and nothing of a progress bar."""
    for cell in notebook.cells:
        for output in list(cell.get("outputs", ())):
            if "data" not in output:
                continue
            output.data.pop(WIDGET, None)
            if not any(output.data.values()):
                cell.outputs.remove(output)


if __name__ == "__main__":
    main()
