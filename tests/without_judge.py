"""An environment that has our libraries and this checkout of the workbench, but not the judge."""

from __future__ import annotations

import sysconfig
import venv
from pathlib import Path

ROOT = Path(__file__).parents[1]


def python_without_judge(folder: Path) -> str:
    """Make that environment, and return its interpreter."""
    venv.create(folder, symlinks=True)
    (packages,) = folder.glob("lib/python*/site-packages")
    # Python does not read the .pth files of a folder that is added so, and one of those adds the judge.
    (packages / "workbench.pth").write_text(f"{sysconfig.get_path('purelib')}\n{ROOT}\n")
    return str(folder / "bin" / "python")
