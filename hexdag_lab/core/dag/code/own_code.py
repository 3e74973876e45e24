"""The rule for which code is the user's own: all that belongs to neither Python, hexdag_lab nor an installed package.

Own code is hashed by content, sent by value, searched for variables and shown in tracebacks. `is_own` asks by the name
of a module, and `is_library_file` by a path, as a frame has it. Digests depend on `is_own`, so it must not change.
"""

from __future__ import annotations

import json
import sys

THIS = __name__.partition(".")[0]
#: begins the modules of the nodes that run the cells of a notebook or script
FILE_NODES = f"{THIS}.judge.plain_files."
_SEPARATOR = "\\" if sys.platform == "win32" else "/"
_STANDARD_LIBRARY = json.__path__[0].rpartition(_SEPARATOR)[0]  # sysconfig would read files to tell
#: where this package is; in a checkout, the judge has a second folder
PACKAGE_FOLDERS = tuple(sys.modules[THIS].__path__)
_FOLDERS = (_STANDARD_LIBRARY, *PACKAGE_FOLDERS)
_LIBRARIES = ("<frozen ", *(folder + _SEPARATOR for folder in _FOLDERS))


def package_of(dotted: str) -> str:
    """Return the first part of a dotted name, which for a module is its top-level package."""
    return dotted.partition(".")[0]


def is_own(module: str, home: str = "") -> bool:
    """Return whether a module is the user's own. The package `home` is, even if it is installed."""
    package = package_of(module)
    if package in {"__main__", "__mp_main__", home}:
        return True
    if package in sys.stdlib_module_names or package == THIS:
        return False
    return not is_installed(getattr(sys.modules.get(module), "__file__", None) or "")


def is_module_level(code_name: str) -> bool:
    """Return whether code is the top level of a module or a cell."""
    return code_name == "<module>"


def is_installed(path: str) -> bool:
    """Return whether a file belongs to an installed package."""
    return not {"site-packages", "dist-packages"}.isdisjoint(path.replace("\\", "/").split("/"))


def is_library_file(path: str) -> bool:
    """Return whether a file belongs to Python, to an installed package or to this one."""
    return is_installed(path) or path.startswith(_LIBRARIES)
