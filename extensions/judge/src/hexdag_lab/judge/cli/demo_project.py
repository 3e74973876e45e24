"""The folder in which the demo keeps its copy of the notebook."""

from __future__ import annotations

from importlib.resources import files
from pathlib import Path

FOLDER = "hexdag-demo"
NOTEBOOK = "homes.ipynb"
ORIGINAL = "original.ipynb"  #: a second copy, which the demo leaves for the user to improve
DATA = "housing.csv.xz"


def new_notebook(seed: int = 0) -> Path:
    """Copy notebook and data into a new folder that git ignores, and return the notebook. Nothing is overwritten."""
    folder, number = Path(FOLDER), 1
    while True:
        try:
            folder.mkdir()
            break
        except FileExistsError:
            number += 1
            folder = Path(f"{FOLDER}-{number}")
    (folder / ".gitignore").write_text("# Made by hexdag-lab demo. You can delete this folder.\n*\n", "utf-8")
    # The sandbox can read packages. In a folder of this name, an experiment that reads the original is noticed.
    data = files("hexdag_lab.demo") / "datasets" / DATA
    (folder / DATA).write_bytes(data.read_bytes())
    return write_notebook(folder / NOTEBOOK, seed)


def write_notebook(file: Path, seed: int) -> Path:
    """Write the unchanged notebook, with a seed for its split, and return its file."""
    text = files(__package__).joinpath(NOTEBOOK).read_text("utf-8")
    file.write_text(text.replace("SEED = 0", f"SEED = {seed}"), "utf-8")
    return file
