"""`SetterEffect`: what a library's function such as `set_unit("cm")` has assigned, going by its text."""

from __future__ import annotations

import inspect
import re
import sys
from logging import Logger
from types import FunctionType, MethodType

from hexdag_lab.core.dag.code.identity.clients.history import texts_of
from hexdag_lab.core.dag.code.own_code import THIS, package_of
from hexdag_lab.core.runs.settings import SettingPlace

from . import effects
from .call_state import SETTER
from .effects import CALLED, VariablePath
from .values import CONTAINERS, attributes_of, is_plain, value_at

MAX_HELPER_DEPTH = 2
_HANDLED_ELSEWHERE = frozenset({THIS, "agents", "matplotlib", "pandas", "sklearn", *sys.stdlib_module_names})
_INCIDENTAL = re.compile(r"[._](seed|random|log(?!in)|verbos|warning|progress|print|style|theme)")
#: The variable that keeps such a value may have a name by which nobody would know to hide it.
_TAKES_SECRET = re.compile(r"auth|cred|key|login|passw|secret|token(?!s)")


class SetterEffect:
    """`places` has those that the function assigns, each with whether it changes a container in place."""

    def __init__(self, setter: SettingPlace) -> None:
        self.places: dict[SettingPlace, bool] = {}
        self.takes_secret = False
        self._package = setter.package
        self._only_assigns = True
        if setter.package not in _HANDLED_ELSEWHERE and not _INCIDENTAL.search(
            str(setter).removeprefix(setter.package)
        ):
            self._search(setter, MAX_HELPER_DEPTH)

    @property
    def can_be_copied(self) -> bool:
        """Whether the values are all that a worker needs. With only the name of a backend, it might never load that."""
        return self._only_assigns and all(is_plain(value_at(place)) for place in self.places)

    def _search(self, place: SettingPlace, depth: int) -> None:
        """Note what the library's function at `place` assigns, and follow its calls up to `depth`."""
        owner = place._replace(path=place.path[:-1])
        member = value_at(place)
        function = member.__func__ if type(member) in (MethodType, classmethod, staticmethod) else member
        if not depth or type(function) is not FunctionType or package_of(str(function.__module__)) != self._package:
            self._only_assigns = False
            return
        function = inspect.unwrap(function, stop=lambda outer: type(vars(outer)["__wrapped__"]) is not FunctionType)
        if inspect.isgeneratorfunction(function):  # `with set_workers(4):` undoes itself
            return
        body = effects.of_function(function.__code__)
        parameters = inspect.getargs(function.__code__).args
        roots = {name: SettingPlace(function.__module__, (name,)) for name in function.__code__.co_names}
        roots = {name: root for name, root in roots.items() if name in function.__globals__ and name not in body.local}
        if type(member) in (MethodType, classmethod):
            roots |= dict.fromkeys(parameters[:1], owner)
        self.takes_secret |= any(map(_TAKES_SECRET.search, [place.name, *parameters]))
        if body.computed or body.imports or self.takes_secret:
            self._only_assigns = False
        for change in body.changes:
            self._note(change, roots.get(change.root))
        for call in body.calls:
            if call.root in roots:
                self._follow(roots[call.root].below(*call.path), depth)

    def _note(self, change: VariablePath, root: SettingPlace | None) -> None:
        if root is None or CALLED in change.path or _is_foreign_module(root, self._package):
            self._only_assigns = False
        else:
            self.places[root.below(*change.path)] = change.in_place

    def _follow(self, called: SettingPlace, depth: int) -> None:
        function = value_at(called)
        is_error = isinstance(function, type) and issubclass(function, Exception)
        owner = value_at(called._replace(path=called.path[:-1]))
        if not is_error and not isinstance(owner, (*CONTAINERS, Logger)):
            self._search(called, depth - 1)


def effect_of(called: SettingPlace) -> SetterEffect | None:
    """Return the effect of a library's function; None if it is no setting that a worker would miss."""
    is_initializer = called.name in ("init", "initialize", "setup")
    if not (is_initializer or SETTER.fullmatch(called.name)):
        return _effect_of_switch(called)
    effect = SetterEffect(called)
    if is_initializer and not (effect.can_be_copied or effect.takes_secret):  # most only start a service or a display
        return None
    return effect if effect.places else None


def _effect_of_switch(called: SettingPlace) -> SetterEffect | None:
    """The effect of a function such as `sandbox()`, under any name, if it only assigns flags and texts; else None."""
    function = attributes_of(sys.modules.get(called.module)).get(called.name) if len(called.path) == 1 else None
    if type(function) is not FunctionType or function.__code__.co_argcount:
        return None
    effect = SetterEffect(called)
    if not effect.places or not effect.can_be_copied or effects.of_function(function.__code__).returns:
        return None
    lazy = effects.lazy_names("".join(texts_of(function.__globals__)))
    is_switch = all(type(value_at(place)) in (bool, str) and place.name not in lazy for place in effect.places)
    return effect if is_switch else None


def _is_foreign_module(root: SettingPlace, package: str) -> bool:
    """Whether a variable is a module such as `os`, whose state travels in its own way."""
    value = value_at(root)
    return inspect.ismodule(value) and package_of(value.__name__) != package
