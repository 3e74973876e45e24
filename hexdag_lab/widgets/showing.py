"""The widgets that show one part of a run and change nothing."""

from __future__ import annotations

from typing import Any, ClassVar

import param

from hexdag_lab.core.dag.node import Node, NodeSpec, name_of
from hexdag_lab.lab import Run
from hexdag_lab.views.model.messages import GoMessage
from hexdag_lab.views.render.svg import run_svg
from hexdag_lab.views.session.run_parts import CallsPart, DiffPart, FindingsPart, NodeResultPart, WavesPart
from hexdag_lab.views.session.updates import OpenScreen
from hexdag_lab.views.session.workbench import SendToPage

from .base import RunComponent


class NodeComponent(RunComponent):
    """A widget with a selected node. The page reports that node's new results, so callbacks run in its session."""

    __abstract = True

    result_id = param.String("", constant=True, doc="Changes with the node's result; empty while it has none.")

    def _asked(self) -> GoMessage:
        return {"t": "go", "node": getattr(self, self._selection[0]) or ""}

    def _chosen(self, message: GoMessage) -> dict[str, Any]:
        if "result_id" in message:
            return {"result_id": str(message["result_id"])}
        return {self._selection[0]: message["node"] or None} if "node" in message else {}


class Waves(NodeComponent):
    """The live graph of a run, below its team: the nodes by wave, who added them, and the open proposals.

    Args:
        run: The run to show.
        **params: `selected`, and Panel's parameters such as `height` or `sizing_mode`.

    Example:
        >>> waves = widgets.Waves(run)
        >>> pn.Row(waves, pn.bind(plot, waves.param.selected, waves.param.result_id))
    """

    selected = param.String(None, allow_None=True, doc="The name of the selected node, or None.")

    _constants: ClassVar = {"kind": "Waves"}
    _selection = ("selected",)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        return WavesPart(self._lab, self._run(), send)

    def _saved(self) -> str:
        return run_svg(self._run().feed.state) + super()._saved()


class NodeResult(NodeComponent):
    """A node's live result, log, code, inputs and story.

    Args:
        run: The run to show.
        node: The node or its name, or a reference such as `waves.param.selected`. A later version may add it.
        **params: Panel's parameters.
    """

    node = param.String(None, allow_None=True, doc="The name of the node that is shown, or None.")

    _constants: ClassVar = {"kind": "NodeResult"}
    _selection = ("node",)

    def __init__(self, run: Run, node: Any = None, **params: Any) -> None:
        super().__init__(run, node=_name_or_reference(node), **params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        return NodeResultPart(self._lab, self._run(), send)


class Calls(RunComponent):
    """The live calls of language models, with their prices. A click on one shows its prompt and its answer.

    Args:
        run: The run to show.
        node: A node or its name, or a reference such as `waves.param.selected`. By default, all nodes and agents.
        **params: Panel's parameters.

    Example:
        >>> pn.Row(waves, widgets.Calls(run, waves.param.selected))
    """

    node = param.String(None, allow_None=True, doc="The name of the node whose calls are shown; None for all calls.")

    _constants: ClassVar = {"kind": "Calls"}
    _selection = ("node",)

    def __init__(self, run: Run, node: Any = None, **params: Any) -> None:
        super().__init__(run, node=_name_or_reference(node), **params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        return CallsPart(self._lab, self._run(), send)

    def _asked(self) -> GoMessage:
        return {"t": "go", "node": self.node or ""}


class Findings(RunComponent):
    """What a run's tasks have found: the final answer, people's noes, and each task's result, with a search.

    Limits:

    - If a result has more than 8 MB, holds objects of your own classes, or is a pickle that an agent's code may have
      made, the finding has only its preview.
    - *Save as CSV* saves up to two million cells. A text that a spreadsheet would run as a formula gets an apostrophe,
      and keys are masked.
    - The search covers only what is shown of a result that has more than 200 MB, holds objects of your own classes, or
      has a `preview=` function.

    Args:
        run: The run to show. Its tasks may come later.
        **params: Panel's parameters.

    Example:
        >>> pn.Column(widgets.Findings(run), widgets.Approvals(lab, by="dana"))
    """

    _constants: ClassVar = {"kind": "Findings"}

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        return FindingsPart(self._lab, self._run(), send)


def _name_or_reference(node: Any) -> Any:
    is_node = isinstance(node, Node | NodeSpec) or (callable(node) and not param.parameterized.resolve_ref(node))
    return name_of(node) if is_node else node


class VersionDiff(RunComponent):
    """What differs between two versions of a run: code, parameters, metrics and results.

    Args:
        run: The run to show.
        old: The number of the first version, or a reference. Defaults to the version before `new`.
        new: The number of the second version, or a reference. By default, it follows the latest version.
        **params: Panel's parameters.
    """

    old = param.Integer(
        None, bounds=(1, None), allow_None=True, doc="The first version; None for the one before `new`."
    )
    new = param.Integer(None, bounds=(1, None), allow_None=True, doc="The second version; None for the latest.")

    _constants: ClassVar = {"kind": "VersionDiff"}
    _selection = ("old", "new")

    def __init__(self, run: Run, old: Any = None, new: Any = None, **params: Any) -> None:
        super().__init__(run, old=old, new=new, **params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        return DiffPart(self._lab, self._run(), send)

    def _asked(self) -> GoMessage:
        old = self.old or (self.new and max(1, self.new - 1))
        return {"t": "go", "sides": (f"v{old}" if old else "", f"v{self.new}" if self.new else "")}

    def _chosen(self, message: GoMessage) -> dict[str, Any]:
        numbers = (side.removeprefix("v") for side in message.get("sides", ()))
        return {name: int(text) for name, text in zip(self._selection, numbers, strict=False) if text.isdecimal()}
