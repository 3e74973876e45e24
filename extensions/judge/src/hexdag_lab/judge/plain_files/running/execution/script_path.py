"""Tells libraries where the user's script is. Hydra, for one, looks for its settings beside the file of `main`.

A script is compiled under its bare name, by which `linecache` has the text of the version that runs. The file on disk
may have another version, so `inspect.getsource` must keep that name.
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

_getfile = inspect.getfile


def reveal_script_path(names: Mapping[str, Any]) -> None:
    """Let `inspect.getfile` give the whole path for the functions of the script that has these globals."""

    def getfile(value: Any) -> str:
        file = _getfile(value)
        path = names.get("__file__")
        is_for_source = sys._getframe(1).f_globals is vars(inspect)
        if is_for_source or not isinstance(path, str) or file != Path(path).name:
            return file
        return path

    vars(inspect)["getfile"] = getfile
