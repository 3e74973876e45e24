"""Which modules some packages bring, themselves and through what they require."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from importlib.metadata import Distribution, PackageNotFoundError, distribution

from hexdag_lab.core.dag.code.own_code import THIS

from .requirements import package_in

#: Packages that conda or another build names in another way than the installed one.
_OTHER_NAMES = {"sklearn": "scikit_learn", "pytorch": "torch", "py_xgboost": "xgboost", "matplotlib_base": "matplotlib"}


def modules_of(packages: Iterable[str]) -> set[str]:
    """Return the top-level modules that are there wherever some packages are installed."""
    pending = list(packages)
    seen: set[str] = set()
    modules: set[str] = set()
    while pending:
        name = re.sub(r"[-_.]+", "_", pending.pop()).lower()
        if name in seen or not name:
            continue
        seen.add(name)
        plain = re.sub(r"_(cpu|gpu)$", "", name)
        pending.append(_OTHER_NAMES.get(plain, plain))
        try:
            package = distribution(name)
        except PackageNotFoundError:
            modules.add(name)
            continue
        modules.update(_top_level(package))
        if name != THIS:  # the user's model will run where this package is not
            pending += [package_in(line) for line in package.requires or () if "extra ==" not in line]
    return {module for module in modules if module.isidentifier() and not module.startswith("_")}


def _top_level(package: Distribution) -> Iterator[str]:
    if names := package.read_text("top_level.txt"):
        yield from names.split()
    else:
        yield from re.findall(r"(?m)^(\w+)(?:/|\.py,)", package.read_text("RECORD") or "")
