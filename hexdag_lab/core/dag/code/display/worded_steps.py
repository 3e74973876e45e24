"""The nodes of a change as steps in words: what each is, and the parameters, inputs and options that it gets.

Steps and a diff go together. A step leaves code and long values to the diff, and the diff leaves the rest to the steps.
"""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.base.safe_text import clean, python_lines, visible
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import natural
from hexdag_lab.core.dag.code.identity.function_code import defaults_in
from hexdag_lab.core.dag.code.source.definitions import NodeSource
from hexdag_lab.core.dag.code.source.literals import Literals, literal, node_options
from hexdag_lab.core.dag.code.syntax import Function, body_of
from hexdag_lab.core.dag.node import DEFAULTS
from hexdag_lab.core.dag.notes import NoteChange
from hexdag_lab.core.dag.options import FOR_EACH_ITEM
from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.dag.structure.levels import post_order
from hexdag_lab.core.dag.tasks import TEXT, TITLE, VERSION, is_task, task_of
from hexdag_lab.core.dag.wiring import MANY

MAX_VALUE_LENGTH = 80  #: characters; a longer value is easier to compare in a diff
MAX_DOC_LENGTH = 120

StepSign = Literal["+", "~", "-"]
SettingKind = Literal["parameter", "input", "option", "text"]


class StepSetting(NamedTuple):
    """A parameter, an input or an option of a step, or the whole text of a task or a note.

    Attributes:
        value: A Python literal, or words such as "from load". It is empty if the change takes the setting away.
        old_value: The value that the change replaces; empty if there was none, or if it stays.
    """

    kind: SettingKind
    name: str
    value: str
    old_value: str = ""

    def __str__(self) -> str:
        if not self.value:
            return f"{self.name} no longer {self.old_value}"
        if self.old_value:
            return f"{self.name} {self.old_value} → {self.value}"
        if self.value == f"from {self.name}":
            return self.value
        return f"{self.name} {self.value}"


class WordedStep(NamedTuple):
    """A node that a change adds, changes or removes. No text has invisible characters.

    Attributes:
        operation: The name of its function.
        doc: The first line of that function's docstring, or the agent and the title of a task.
        has_code: Whether the diff has code for it, which it may share with other steps.
        agent: Who takes it, if it is a new task without code; else empty.
        title: The title of such a task.
    """

    sign: StepSign
    name: str
    operation: str
    doc: str
    settings: tuple[StepSetting, ...]
    has_code: bool
    agent: str = ""
    title: str = ""

    def __str__(self) -> str:
        return f"{self.sign} {self.text}"

    @property
    def text(self) -> str:
        """All but its sign and its `quotes`, in one line."""
        line = self.name
        if self.operation not in ("", self.name):
            line += f" ({self.operation})"
        if self.doc:
            line += f": {self.doc}"
        return " · ".join([line, *(str(setting) for setting in self.settings if setting.kind != "text")])

    @property
    def quotes(self) -> list[str]:
        """The lines of its task or notes. Each has a margin, so that none can pass for a step or a line of a diff."""
        lines = []
        for kind, name, value, old_value in self.settings:
            if kind == "text":
                for label, text in ((f"former {name}", old_value), (name, value)):
                    lines += [f"  {label} │ {line}" for line in text.splitlines()]
        return lines


class DiffSide(NamedTuple):
    """A node before or after a change. Its `params` have the owner's secrets masked."""

    entry: Entry
    source: NodeSource
    params: Mapping[str, Any]

    @property
    def values(self) -> dict[str, str]:
        """The literal for each parameter, which may be the function's default."""
        values = {**defaults_in(self.entry.spec.code.defaults), **self.params}
        return {name: literal(value) for name, value in values.items()}


def is_long(value: str) -> bool:
    """Whether a literal belongs in the diff instead of a step."""
    return len(value) > MAX_VALUE_LENGTH or "\n" in value


def worded_step(old: DiffSide | None, new: DiffSide | None, *, has_code: bool) -> WordedStep:
    """Return the step for a node. `old` is None if it is added, and `new` if it is removed."""
    side = new or old
    assert side is not None
    name = side.entry.spec.name
    operation = side.source.call if side.source.call.isidentifier() else ""
    doc = _doc_of(side.source)
    task = None if has_code else task_of(side.entry.spec)
    if task is not None:
        operation, doc = "", clean(f"A task for {task.agent}: {task.title}", MAX_DOC_LENGTH)
    if new is None:
        return WordedStep("-", name, operation, doc, (), has_code=False)
    settings = (
        *_parameters(old, new),
        *_differences("input", _inputs(old, new), _inputs(new, old)),
        *_differences("option", _options(old, new), _options(new, old)),
    )
    if is_task(new.entry.spec):
        settings = tuple(_task_settings(settings, old, new, has_heading=not has_code))
    step = WordedStep("+" if old is None else "~", name, operation, doc, settings, has_code)
    if old is None and task is not None:
        return step._replace(agent=clean(task.agent, MAX_DOC_LENGTH), title=clean(task.title, MAX_DOC_LENGTH))
    return step


def _task_settings(
    settings: Iterable[StepSetting], old: DiffSide | None, new: DiffSide, *, has_heading: bool
) -> Iterator[StepSetting]:
    """Yield the settings of a task without those that its heading has, and then its whole text."""
    usual = {("parameter", TITLE), ("option", "agent")} if has_heading else set()
    for setting in settings:
        is_in_heading = (setting.kind, setting.name) in usual and not setting.old_value
        is_internal = setting == StepSetting("option", "version", literal(VERSION))
        if not (is_in_heading or is_internal or (setting.kind, setting.name) == ("parameter", TEXT)):
            yield setting
    text = new.params.get(TEXT, "")
    old_text = old.params.get(TEXT, text) if old else text
    is_compared_here = old_text != text and not (is_long(literal(text)) or is_long(literal(old_text)))
    yield StepSetting("text", TEXT, _whole(str(text)), _whole(str(old_text)) if is_compared_here else "")


def with_notes(steps: Iterable[WordedStep], notes: Mapping[str, NoteChange]) -> list[WordedStep]:
    """Return steps with the notes that a change adds or takes back. A node that only gets a note becomes a step."""
    by_name = {step.name: step for step in steps}
    for name, change in sorted(notes.items()):
        added = (StepSetting("text", "note", _whole(masked_words(note.text))) for note in change.added)
        dropped = (StepSetting("text", "note", "", _whole(masked_words(note.text))) for note in change.dropped)
        step = by_name.get(name, WordedStep("~", name, "", "", (), has_code=False))
        by_name[name] = step._replace(settings=(*step.settings, *dropped, *added))
    return list(by_name.values())


def _whole(text: str) -> str:
    return "\n".join(map(visible, python_lines(text)))


def in_running_order(steps: Iterable[WordedStep], edges: Iterable[tuple[str, str]]) -> list[WordedStep]:
    """Sort steps so that each comes after those that it gets an edge from. Removed ones come last."""
    by_name = {step.name: step for step in steps}
    upstreams = defaultdict[str, list[str]](list)
    for up, down in edges:
        upstreams[down].append(up)
    depths: dict[str, int] = {}
    for name in post_order(by_name, lambda name: upstreams[name]):
        depths[name] = max((depths.get(up, 0) + 1 for up in upstreams[name]), default=0)
    return sorted(by_name.values(), key=lambda step: (step.sign == "-", depths[step.name], natural(step.name)))


def _parameters(old: DiffSide | None, new: DiffSide) -> Iterator[StepSetting]:
    """Yield all parameters, with the function's default on a side that gives no value."""
    names = [*new.params, *(name for name in (old.params if old else ()) if name not in new.params)]
    values = new.values
    old_values = old.values if old else {}
    for name in names:
        value = values.get(name, "")
        old_value = old_values.get(name, "")
        if value == old_value and is_long(value):
            continue
        if is_long(value) or is_long(old_value):
            yield StepSetting("parameter", visible(name), "(in the diff)")
        elif value == old_value:
            yield StepSetting("parameter", visible(name), visible(value))
        else:
            shown_old_value = "not set" if old and not old_value else old_value
            yield StepSetting("parameter", visible(name), visible(value), visible(shown_old_value))


def _inputs(side: DiffSide | None, other: DiffSide | None) -> dict[str, str]:
    """Return where each parameter's value comes from. Edges without a parameter count only if `other` lacks them."""
    if side is None:
        return {}
    inputs = {param: f"from {source}" for param, source in side.entry.spec.inputs.items()}
    other_wires = set(other.entry.wires if other else ())
    collected: list[str] = []
    awaited: list[str] = []
    for wire in side.entry.wires:
        if wire.param is not None and wire.param != MANY:
            inputs[wire.param] = f"from {wire.up}"
        elif wire not in other_wires:
            (collected if wire.param == MANY else awaited).append(wire.up)
    if collected:
        inputs[str(side.entry.spec.code.collector)] = f"from {', '.join(sorted(collected, key=natural))}"
    if awaited:
        inputs["it runs"] = f"after {', '.join(sorted(awaited, key=natural))}"
    return inputs


def _options(side: DiffSide | None, other: DiffSide | None) -> dict[str, str]:
    """Return the options that are set, and the defaults of the numbers and switches that only `other` sets."""
    if side is None:
        return {}
    spec = side.entry.spec
    other_spec = other.entry.spec if other else spec
    options = {
        name: literal(default)
        for name, default in DEFAULTS.items()
        if isinstance(default, int | float) and getattr(other_spec, name) != default
    }
    for option in node_options(spec, dict(side.source.options), Literals()):
        name, _, value = option.partition("=")
        is_for_items = spec.each is not None and name in FOR_EACH_ITEM
        options[name] = f"{value} for each item" if is_for_items else value
    options.pop("inputs", None)
    return options


def _differences(kind: SettingKind, old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[StepSetting]:
    for name in {**old, **new}:
        if old.get(name) != new.get(name):
            yield StepSetting(kind, name, visible(new.get(name, "")), visible(old.get(name, "")))


def _doc_of(source: NodeSource) -> str:
    texts = [part.text for part in source.definitions if part.name == source.call]
    return _first_doc_line(texts[-1], source.call) if texts else ""


@lru_cache(maxsize=256)  # many steps share a function
def _first_doc_line(text: str, name: str) -> str:
    functions = [part for part in body_of(text) if isinstance(part, Function) and part.name == name]
    doc = ast.get_docstring(functions[-1]) if functions else None
    return clean((doc or "").partition("\n")[0], MAX_DOC_LENGTH)
