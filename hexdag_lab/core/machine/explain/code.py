"""A version of a run as a Python module."""

from __future__ import annotations

from ...dag.code.display.export import module_text
from ...dag.code.display.text_diff import FunctionText
from ..state import RunState
from .diffs import is_json, set_by_hand, value_text


def version_code(state: RunState, number: int, *, earlier: FunctionText | None = None) -> str:
    """Return a module whose `dag` gives the results of a version. Its header lists what it lacks for that."""
    version = state.versions[number - 1]
    nodes = version.nodes if number < state.version else state.nodes
    inputs = {name: value_text(name, kept) if is_json(kept) else "..." for name, kept in version.inputs.items()}
    lacks = [f"the input {name}: {version.inputs[name].size:,} bytes" for name, text in inputs.items() if text == "..."]
    lacks += [f"the input {name}: a secret" for name, text in inputs.items() if '"<hidden>"' in text]
    lacks += [f"the result that {one.by} has set for {name}" for name, one in set_by_hand(state, number).items()]
    lacks += [f"the older result of {name}: {rec.why_stale}" for name, rec in sorted(nodes.items()) if rec.why_stale]
    files = [path for rec in nodes.values() if rec.files for path in rec.files.paths]
    title = f"Version {number} of the run {state.run}."
    return module_text(version.dag, title=title, inputs=inputs, lacks=lacks, files=files, earlier=earlier)
