"""The files that no result depends on: those of the system, of installed packages, and of caches."""

from __future__ import annotations

import os
import re
import sys
from functools import cache

from .stamps import is_below

_SYSTEM = ("/proc", "/sys", "/dev", "/run", "/usr", "/etc", "/bin", "/sbin", "/lib", "/lib64", "/var/cache", "/System")
_IN_PREFIX = ("lib", "lib64", "Lib", "bin", "share", "etc", "include", "conda-meta", "pyvenv.cfg")
_IN_HOME = ("Library/Caches", "Library/Fonts", "AppData", "scikit_learn_data", "nltk_data", "seaborn-data")
_VARIABLES = ("XDG_CACHE_HOME", "XDG_CONFIG_HOME", "MPLCONFIGDIR", "HF_HOME", "TORCH_HOME", "SCIKIT_LEARN_DATA")
_FOLDERS = re.compile(
    r"(^|[\\/])((site|dist)-packages|__pycache__|joblib|\.(cache|git|hexdag|ipynb_checkpoints)|.*\.(dist|egg)-info)"
    r"([\\/]|$)"
)


def is_ignored(path: str, folder: str) -> bool:
    """Whether an absolute path never counts for a node that runs in `folder`.

    A project may itself be inside an ignored folder, as in /usr/src/app."""
    home, marked = _home(), path + os.sep
    if marked.startswith(_installations()):
        return True
    if is_below(path, folder) and not is_below(home, folder):
        return _FOLDERS.search(path[len(folder) :]) is not None
    return bool(_FOLDERS.search(path)) or path.startswith(f"{home}{os.sep}.") or marked.startswith(_system())


@cache
def _home() -> str:
    return os.path.expanduser("~")


@cache
def _system() -> tuple[str, ...]:
    roots = [*_SYSTEM, *(os.path.join(_home(), name) for name in _IN_HOME), *map(os.environ.get, _VARIABLES)]
    return tuple(os.path.join(root, "") for root in roots if root)


@cache
def _installations() -> tuple[str, ...]:
    package = os.path.dirname(os.path.dirname(os.path.dirname(__file__)))
    roots = [package, *(os.path.join(prefix, name) for prefix in (sys.prefix, sys.base_prefix) for name in _IN_PREFIX)]
    return tuple(os.path.join(root, "") for root in roots)
