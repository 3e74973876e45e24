"""The code of an ordinary notebook or script: regions of text, which are parameters of one node of ours."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import CELLS, Prompts, has_regions, place
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.regions import changed_regions, edited_regions, files_of, regions_in, tidying_in, with_regions

from .seeds import dump_without_seeds
from .texts import about_code, normalize_text


class RegionForm:
    """The `CodeForm` of a file's run."""

    defines_nodes = False

    def describe(self, old: Dag, new: Dag) -> Iterator[str]:
        return _about_regions(old.nodes.get(CELLS), new.nodes[CELLS])

    def titles(self, base: Dag, change: Changeset, prompts: Prompts = ()) -> Iterator[str]:
        new = change.new_specs.get(CELLS)
        if has_regions(new):
            yield from _about_regions(base.nodes[CELLS], new, prompts)
            yield "change the model"

    def changed_texts(self, old: NodeSpec, new: NodeSpec, prompts: Prompts) -> dict[str, tuple[str, str]] | None:
        """The old and new text of each changed region, by its displayed name; None for a node without regions."""
        if not has_regions(new):  # a proposal from outside the study may change our own nodes
            return None
        file = new.params["file"]
        by_name: dict[str, tuple[str, str]] = {}
        for key, texts in changed_regions(old, new).items():
            name = key if isinstance(key, str) else f"{file}, {place(file, key, prompts=prompts)}"
            if name in by_name:  # cells that ran in different kernels can show the same number
                name = f"{name}, at position {key}"
            by_name[name] = texts
        return by_name

    def params(self, spec: NodeSpec) -> dict[str, Any]:
        return {}

    def normalize(self, spec: NodeSpec) -> NodeSpec:
        if not has_regions(spec):
            return spec
        return with_regions(spec, {key: normalize_text(text) for key, text in regions_in(spec).items()})

    def is_same_but_for_seeds(self, old: NodeSpec, new: NodeSpec) -> bool:
        return dump_without_seeds(regions_in(old).values()) == dump_without_seeds(regions_in(new).values())

    def may_change_scoring(self, change: Changeset) -> bool:
        return change.touches != (CELLS,)  # other nodes deal the rows and compute the metric


def _about_regions(old: NodeSpec | None, new: NodeSpec, prompts: Prompts = ()) -> Iterator[str]:
    """Yield sentences about a change of a file's cells and modules, the most telling first."""
    file = new.params["file"]
    keys = list(edited_regions(old, new) or regions_in(new))
    cells = [key for key in keys if isinstance(key, int)]
    where = listed(files_of(file, keys))
    tidying = tidying_in(new)
    if tidying.keeps_user_model and not tidying_in(old).keeps_user_model:  # in the regions, it is replaced
        yield f"add {tidying.model} to the models in {where}"
        yield f"add {tidying.model}"
    yield from about_code([*regions_in(old).values()], [*regions_in(new).values()], where)
    if len(cells) < len(keys):
        yield f"change {where}"
    else:
        yield f"change {place(file, cells[0], cells[-1], prompts=prompts)} of {file}"
