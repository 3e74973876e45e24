"""`WalkWithoutVendored`: takes a package from `pip install --target` for a library.

The digests of nodes take it for the user's own code, and must go on doing so. But reading pandas in that way takes
minutes, so walks whose digests are not stored use this one.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hexdag_lab.core.dag.code.references import module_of

from .full_digest import FullDigest
from .imported_modules import Module
from .reading import Reading

IsVendored = Callable[[str], bool]
"""Takes the name of a module. Returns whether an installer has put it into a folder other than site-packages."""


class WalkWithoutVendored(FullDigest):
    def __init__(self, root: Any, is_vendored: IsVendored) -> None:
        super().__init__(root, Reading())
        self._is_vendored = is_vendored

    def is_own(self, value: Any) -> bool:
        return super().is_own(value) and not self._is_vendored(module_of(value))

    def is_own_module(self, value: Any) -> bool:
        return super().is_own_module(value) and not self._is_vendored(value.__name__)

    def is_users(self, module: str) -> bool:
        return super().is_users(module) and not self._is_vendored(module)

    def find_module(self, name: str) -> Module | None:
        return None if self._is_vendored(name) else super().find_module(name)
