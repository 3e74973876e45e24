"""The folder in which the demo keeps its copy of the notebook."""

from __future__ import annotations

from importlib.resources import files
from pathlib import Path

FOLDER = "hexdag-demo"
NOTEBOOK = "digits.ipynb"


def new_notebook(seed: int = 0) -> Path:
    """Copy the notebook into a new folder that git ignores, and return its file. Nothing is overwritten."""
    folder, number = Path(FOLDER), 1
    while True:
        try:
            folder.mkdir()
            break
        except FileExistsError:
            number += 1
            folder = Path(f"{FOLDER}-{number}")
    (folder / ".gitignore").write_text("# Made by hexdag-lab demo. You can delete this folder.\n*\n", "utf-8")
    text = files(__package__).joinpath(NOTEBOOK).read_text("utf-8")
    file = folder / NOTEBOOK
    file.write_text(text.replace("SEED = 0", f"SEED = {seed}"), "utf-8")
    return file
