"""The folder in which the demo keeps its copy of the pipeline."""

from __future__ import annotations

from importlib.resources import files
from pathlib import Path

FOLDER = "hexdag-demo"


def new_pipeline() -> Path:
    """Copy the pipeline into a new folder that git ignores, and return its file. Nothing is overwritten."""
    folder, number = Path(FOLDER), 1
    while True:
        try:
            folder.mkdir()
            break
        except FileExistsError:
            number += 1
            folder = Path(f"{FOLDER}-{number}")
    (folder / ".gitignore").write_text("# Made by hexdag-lab demo. You can delete this folder.\n*\n", "utf-8")
    file = folder / "pipeline.py"
    file.write_bytes(files(__package__).joinpath("pipeline.py").read_bytes())
    return file
