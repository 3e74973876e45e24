"""Tasks: nodes that tell an agent in words what to do. `task` makes one, and `task_of` reads one."""

from __future__ import annotations

import keyword
from collections.abc import Callable, Collection, Container, Iterable, Mapping
from hashlib import sha256
from itertools import chain, count
from typing import Any, NamedTuple
from unicodedata import category, normalize
from unicodedata import name as unicode_name

from hexdag_lab.core.base.canon import canonical
from hexdag_lab.core.base.errors import NoRetry, SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.titles import as_title
from hexdag_lab.core.base.wording import first_few

from .node import NodeSpec
from .structure.entry import Entry

TITLE, TEXT = "title", "task"  #: the parameters of a task
RESULTS = "results"  #: the parameter that collects the results of its upstreams
#: a task's parameter for an input of the run, if it cannot have the input's name
ESCAPED_INPUTS = {name: f"input {name}" for name in (TITLE, TEXT, RESULTS)}
VERSION = "task 1"  #: stands for the code of `do_task`, so that stored tasks keep their digests
MAX_TASK = 20_000  #: characters of a task, which voters read whole
MAX_NAME = 48  #: characters of a name that is made from a title
MAX_LISTED = 8  #: names in an error
TITLE_WORDS = 8  #: of a task's text, if it has no title


class TaskInWords(NamedTuple):
    """Who takes a task, its title in one line, and its whole text."""

    agent: str
    title: str
    text: str

    @property
    def shown_title(self) -> str:
        """The title for a screen: with an ellipsis if it is only the first words of the text."""
        is_cut = len(self.text.split()) > TITLE_WORDS and self.title == title_for(None, self.text)
        return f"{self.title.removesuffix('…')}…" if is_cut else self.title


def task(agent: Any, text: str, title: str | None = None, **node: Any) -> NodeSpec:
    """Create a node that tells an agent in words what to do. Its result is the agent's.

    The agent's `run` gets `{"task": text}`, and the result of each upstream node under that node's name. A name in
    `after` that is no node stands for an input of the run, which the agent gets in the same way.

    For the task of an `LLMAgent`:

    - If one answer has several calls, their requests for approval open together, and each is decided on its own. A call
      that needs no vote waits for the actions before it. If it is an action too, and one of those was rejected or has
      raised, it is not run.
    - The model also reads the message that the task follows up. After an unmet goal, it reads the check's reason and
      its own earlier result.

    Args:
        agent: The agent that takes it, or its name.
        text: What to do, in at most 20,000 characters.
        title: A few words for people, from which the node has its name: "Find prices" becomes `find_prices`.
            Defaults to the first words of the text. Two tasks with one title need a `name` for one of them.
        **node: Further fields of `NodeSpec`, such as `name` or `retries`.

    Returns:
        The node's spec.

    Raises:
        SchemaError: If the text is empty or too long, `agent` is neither an agent nor a name, or it gets `each=`.

    Example:
        >>> hx.task("writer", "Compare the prices in a table.", title="Write report").after("find_prices")
    """
    taker = getattr(agent, "id", agent)
    if not isinstance(taker, str) or not taker:
        raise SchemaError(f'hx.task takes an agent or its name first, as in hx.task("writer", …), not {brief(agent)}')
    if problem := problem_with(text):
        raise SchemaError(f"the task for {taker} {problem}")
    if node.get("each") is not None:
        fix = f"write a function with @hx.node(each=…, agent={taker!r}), whose docstring says what to do"
        raise SchemaError(f"the task for {taker} cannot be a map; {fix}")
    heading = title_for(title, text)
    fields = {"name": task_name(heading), "version": VERSION, **node}
    return NodeSpec(fn=do_task, params={TITLE: heading, TEXT: text}, agent=taker, **fields)


def do_task(title: str, task: str, **results: Any) -> Any:
    """A task in words. Its agent's `run` is called in place of this function."""
    fix = "add that agent to the lab and retry the node, or give the task to another agent"
    raise NoRetry(SchemaError(f"the agent of the task {title!r} has left the run, or has no run function; {fix}"))


def is_task(spec: NodeSpec) -> bool:
    return spec.code.module == __name__ and spec.code.name == do_task.__name__


def task_of(spec: NodeSpec) -> TaskInWords | None:
    """Return the agent, the title and the text of a task; None for any other node."""
    if not is_task(spec):
        return None
    text = str(spec.params.get(TEXT, ""))
    return TaskInWords(spec.agent or "", title_for(str(spec.params.get(TITLE, "")), text), text)


def with_run_inputs(spec: NodeSpec, is_node: Callable[[str], bool]) -> NodeSpec:
    """Return a spec as a graph takes it: whatever a task comes after is an input of the run, unless it is a node."""
    if not spec.deps or not is_task(spec):
        return spec
    names = [name for name in spec.deps if name == spec.name or not is_node(name)]
    if not names:
        return spec
    inputs = {ESCAPED_INPUTS.get(name, name): name for name in names}
    return spec.but(inputs={**spec.inputs, **inputs}, deps=tuple(up for up in spec.deps if up not in names))


def run_inputs_of(spec: NodeSpec) -> tuple[str, ...]:
    """Return the names of the run's inputs that a task takes; none for any other node."""
    return tuple(spec.inputs[param] for param in spec.further_inputs) if is_task(spec) else ()


def why_task_lacks(name: str, source: str, nodes: Iterable[str], inputs: Iterable[str]) -> str:
    """Say that a task comes after something that is neither a node nor an input of the run, and list those."""
    node_names = first_few(sorted(set(nodes) - {name}), MAX_LISTED) or "none"
    input_names = first_few(sorted(map(str, inputs)), MAX_LISTED) or "none"
    problem = f"there is no node or input {source!r}, but {name} is set to run after it"
    return f"{problem} (nodes: {node_names}; inputs: {input_names})"


def taker_of(spec: NodeSpec) -> str | None:
    """Return the agent of a task; None for any other node."""
    return spec.agent if is_task(spec) else None


def tasks_for(agents: Collection[str], nodes: Mapping[str, NodeSpec]) -> list[str]:
    """Return the names of the tasks that these agents take."""
    if not agents:
        return []
    return [name for name, spec in nodes.items() if taker_of(spec) in agents]


def problem_with(text: object) -> str:
    """Return what is wrong with the text of a task, with the fix, as the end of a sentence; empty if nothing is."""
    if not isinstance(text, str) or not text.strip():
        return f"must say in words what to do, not {brief(text)}"
    if len(text) > MAX_TASK:
        return f"has {len(text):,} characters; the limit is {MAX_TASK:,}. Pass data as the result of an upstream node"
    return ""


def task_name(title: str, taken: Container[str] = ()) -> str:
    """Return a valid name for a task that is not taken: `find_prices` for "Find prices", and then `find_prices_2`."""
    stem = "_".join(_words(normalize("NFKC", title.lower())))[:MAX_NAME].rstrip("_")
    if not stem or stem == TEXT:
        stem = "the_task"
    elif not stem[0].isalpha() or keyword.iskeyword(stem) or stem == TITLE:
        stem = f"task_{stem}"
    names = chain([stem], (f"{stem}_{number}" for number in count(2)))
    return next(name for name in names if name not in taken)


def _words(text: str) -> list[str]:
    """Return the runs of letters and digits. Hindi, Tamil and Thai write most vowels as marks, which `\\w` misses."""
    characters = []
    follows_letter = False
    for character in text:
        is_mark = follows_letter and _is_mark(character)
        characters.append(character if is_mark or character.isalnum() else " ")
        follows_letter = is_mark or character.isalpha()
    return "".join(characters).split()


def _is_mark(character: str) -> bool:
    """Whether a character is a part of the letter before it. A variation selector only makes that an emoji."""
    return category(character) in ("Mn", "Mc") and "VARIATION SELECTOR" not in unicode_name(character, "")


def title_for(title: str | None, text: str) -> str:
    """Return the title of a task in one line; without one, the first words of its text."""
    # A node's name comes from its title, and no reader could mask a key there.
    given = masked_words(title) if isinstance(title, str) else title
    return as_title(given) or as_title(" ".join(masked_words(text).split()[:TITLE_WORDS]))


def question_digest(entry: Entry) -> str:
    """Identify what a node asks: its text, its parameters and the names of its inputs, but not their values."""
    spec = entry.spec
    params = dict(spec.data)
    if is_task(spec):
        params.pop(TITLE, None)  # it is only for people
    # It stays the same question if a variable takes the place of a node, as after *Take the code*.
    inputs = {param: source.removeprefix(f"{spec.name}.") for param, source in spec.inputs.items()}
    wires = (wire for wire in entry.wires if wire.param is not None and spec.inputs.get(wire.param) != wire.up)
    question = (spec.code.digest, spec.agent, params, inputs, tuple(sorted((wire.param, wire.up) for wire in wires)))
    return sha256(canonical(question)).hexdigest()
