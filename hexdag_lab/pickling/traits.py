"""`Traits`: what the lab must know about the clients and agents in packed code, without loading it."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from hexdag_lab.core.base.canon import canonical, digest
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.dag.code.identity.clients.finding import variable_of
from hexdag_lab.core.dag.code.identity.clients.libraries import held_by, keeps_conversation
from hexdag_lab.core.dag.code.identity.clients.recipe import ClientRecipe, summary_of
from hexdag_lab.core.dag.code.identity.full_digest import FullDigest
from hexdag_lab.core.dag.code.references import is_own_code
from hexdag_lab.core.dag.code.secrets import masked_code


class Traits(NamedTuple):
    """Facts about some code. They are stored with it, so new fields need defaults.

    Attributes:
        keys: A digest of the keys that travel with its clients, which its own digest leaves out.
        agent: The variable, or else the class, of an agent in it that keeps its conversation; "" if it has none.
        is_agent_copied: Whether loading the code again makes all such agents again.
        rebuilt: The statements that run again for globals other than model clients, without secrets.
    """

    keys: str = ""
    agent: str = ""
    is_agent_copied: bool = False
    rebuilt: Sequence[str] = ()


def find_traits(walk: FullDigest, imported: Iterable[str]) -> Traits:
    """Return the traits of the code that a finished walk has seen. A worker imports the own modules `imported`."""
    keys = [key for part in walk.queue if type(part) is ClientRecipe for key in part.literal_keys()]
    traits = Traits(digest(canonical(keys)).hex(), rebuilt=_rebuilt_statements(walk))
    agents = agents_reached(walk)
    if not agents:
        return traits
    # A process has each module and each class once, together with all that these hold.
    classes = [part for part in walk.queue if isinstance(part, type) and walk.is_own(part)]
    of_classes = FullDigest(classes, walk.reading)
    of_classes.digest()
    single = {id(agent) for agent in (*agents_in_modules(imported), *agents_reached(of_classes))}
    shared = [agent for agent in agents if id(agent) in single]
    first = (shared or agents)[0]
    name = variable_of(first).removeprefix("__main__.") or type(first).__name__
    return traits._replace(agent=name, is_agent_copied=not shared)


def agents_reached(walk: FullDigest) -> list[Any]:
    """Return the agents that keep a conversation, among all that a finished walk has seen."""
    inside_clients = [part for client in walk.clients for part in held_by(client)]
    agents = list(filter(keeps_conversation, [*walk.queue, *inside_clients]))
    return agents + [recipe.client for recipe in _strict_recipes(walk) if _is_agent_of_library(recipe.client)]


def _is_agent_of_library(value: Any) -> bool:
    return any(base.__name__.endswith(("Agent", "Team")) and not is_own_code(base) for base in type(value).__mro__)


def _strict_recipes(walk: FullDigest) -> list[ClientRecipe]:
    return [part for part in walk.queue if type(part) is ClientRecipe and part.is_strict]


def _rebuilt_statements(walk: FullDigest) -> list[str]:
    """The masked first lines of the statements that a worker runs again to build clients and agents."""
    texts = []
    for recipe in reversed(_strict_recipes(walk)):
        for text in recipe.statements:
            summary = summary_of(text)
            shown = masked_code(text)
            for key in filter(None, summary.keys):
                shown = shown.replace(repr(key), repr(HIDDEN))
            if not summary.defines:
                texts.append(" ".join(line for line in shown.splitlines() if line[:1].strip()))  # without bodies
    return list(dict.fromkeys(texts))


def agents_in_modules(modules: Iterable[str]) -> list[Any]:
    """Return the agents that keep a conversation, among the variables of some modules."""
    namespaces = [getattr(sys.modules.get(name), "__dict__", {}) for name in modules]
    values = [value for names in namespaces for name, value in list(names.items()) if not name.startswith("__")]
    return list(filter(keeps_conversation, held_by(values)))
