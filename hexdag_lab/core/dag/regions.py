"""The regions of a notebook's or script's study: all the code that may change, in whichever file it stands."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence

from .cells import Prompts, cells_in, files_in, has_regions, place
from .code.own_code import is_library_file
from .node import NodeSpec
from .tidying import Tidying

RegionKey = int | str
"""A cell's number, the first line of a block of a script, or the path of a module, which is one region."""
RegionTexts = Mapping[RegionKey, str]

_FRAME = re.compile(r'File "([^"\n]+)", line (\d+)')


def regions_in(spec: NodeSpec | None) -> dict[RegionKey, str]:
    """Return the text of each region that a node has: first the cells, then the modules."""
    regions: dict[RegionKey, str] = {}
    regions.update(cells_in(spec).items())
    regions.update(files_in(spec).items())
    return regions


def with_regions(spec: NodeSpec, regions: Mapping[RegionKey, str], look: str = "") -> NodeSpec:
    """Return a node with other texts for all its regions. `look` is a cell that runs in their place."""
    params = {**with_tidying(spec, Tidying()).params, "look": look}
    params["texts"] = {str(number): regions[number] for number in cells_in(spec)}
    if "files" in params:  # the node of 0.3 takes none
        params["files"] = {path: regions[path] for path in files_in(spec)}
    return spec.but(params=params)


def tidying_in(spec: NodeSpec | None) -> Tidying:
    """Return how a node's regions are tidied before the user gets them."""
    return Tidying.from_param(spec.params.get("tidying") if has_regions(spec) else None)


def with_tidying(spec: NodeSpec, tidying: Tidying) -> NodeSpec:
    """Return a node with another tidying."""
    params = {name: value for name, value in spec.params.items() if name != "tidying"}
    if data := tidying.as_param():
        params["tidying"] = data
    return spec.but(params=params)


def tidied_regions(*specs: NodeSpec | None) -> Sequence[dict[RegionKey, str]]:
    """Return the texts that each of some versions gives the user's file. All have each cell that any of them tidies."""
    edits = [tidying_in(spec).edits for spec in specs]
    originals = {key: old for of_one in edits for key, (old, _) in of_one.items()}
    versions = []
    for spec, own in zip(specs, edits, strict=True):
        regions = originals | regions_in(spec) | {key: new for key, (_, new) in own.items()}
        versions.append({key: regions[key] for key in sorted(regions, key=lambda key: (isinstance(key, str), key))})
    return versions


def changed_regions(old: NodeSpec | None, new: NodeSpec | None) -> dict[RegionKey, tuple[str, str]]:
    """Return the old and the new text of each region in which two nodes differ, as the user gets them."""
    return _differences(*tidied_regions(old, new))


def edited_regions(old: NodeSpec | None, new: NodeSpec | None) -> dict[RegionKey, tuple[str, str]]:
    """Return the same as agents have written them, without any tidying."""
    return _differences(regions_in(old), regions_in(new))


def _differences(before: Mapping[RegionKey, str], after: Mapping[RegionKey, str]) -> dict[RegionKey, tuple[str, str]]:
    return {key: (before.get(key, ""), text) for key, text in after.items() if text != before.get(key)}


def region_name(file: str, key: RegionKey, prompts: Prompts = ()) -> str:
    """Return "cell 7", "line 40" or "shop/features.py"."""
    return key if isinstance(key, str) else place(file, key, prompts=prompts)


def files_of(file: str, keys: Iterable[RegionKey]) -> list[str]:
    """Return the files that have some regions. `file` is the one with the cells."""
    return list(dict.fromkeys(key if isinstance(key, str) else file for key in keys))


def failing_place(file: str, trace: str, modules: Iterable[str] = (), prompts: Prompts = ()) -> str:
    """Return the last place in a file or its `modules` that a traceback names, as "cell 7, line 3"; else ""."""
    paths = sorted((file, *modules), key=lambda path: -len(_tail(path)))  # shop/model.py also ends with model.py
    for filename, line in reversed(_FRAME.findall(trace)):
        if re.fullmatch(r"cell \d+", filename):
            return f"{_names_of_cells(file, prompts).get(filename, filename)}, line {line}"
        for path in paths:
            if f"/{filename}".endswith(_tail(path)) and not is_library_file(filename):
                return f"line {line}" if path == file else f"{path}, line {line}"
    return ""


def trace_on_screen(file: str, trace: str, prompts: Prompts) -> str:
    """Return a traceback whose frames name the cells as their owner sees them."""
    for filename, name in _names_of_cells(file, prompts).items():
        trace = trace.replace(f'File "{filename}", line ', f'File "{name}", line ')
    return trace


def _names_of_cells(file: str, prompts: Prompts) -> dict[str, str]:
    """Maps the file name under which each cell is compiled to the name that the user sees."""
    return {place(file, number): place(file, number, prompts=prompts) for number, _ in prompts}


def _tail(path: str) -> str:
    return "/" + path.rpartition("../")[2]
