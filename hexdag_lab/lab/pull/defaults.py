"""Writes a node's values as the defaults of its function, so that each stands once, and reads them back from there.

The merge takes such a default for a setting, and the function for the run's, as if the file had `params=`.
"""

from __future__ import annotations

import ast

from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.source.defaults import defaults_of, is_literal, literal_defaults
from hexdag_lab.core.dag.code.source.pieces import identity_of, not_for_defaults, overridden, value_identity
from hexdag_lab.core.dag.code.syntax import Function, copy_tree, parsed

from .history import NodeHistory, Setting, SettingValue, expression_value
from .settings import NodeSettings, can_remove, settings_of
from .sites import NodeSites
from .workspace import Workspace

_COMPUTED = {Setting("", True), Setting("", False)}  #: may hold any parameter, as `params=GIVEN` or `**options` do


class TunedDefaults:
    """The literal defaults of one node's function. `is_shared`: other nodes of the run rely on them.

    Attributes:
        settings: The defaults of the file, as it was read, that stand for values of the node.
    """

    def __init__(self, space: Workspace, history: NodeHistory, *, is_shared: bool) -> None:
        self._space, self._history, self._is_shared = space, history, is_shared
        self._old = _defaults(space.before, history.name)
        self._given = _given(space.before, history.name)
        self.settings = _tuned(history, space.before) | self._edited()

    def _edited(self) -> NodeSettings:
        """Return the owner's own defaults for parameters that the run has values for. Notes those without effect."""
        edited = {}
        for key, default in self._old.items():
            known = _run_defaults(self._history, key)
            if not known or default.identity in known | _run_values(self._history, key):
                continue
            if key in self._given:
                self._space.notes += [] if self._has_variants() else [overridden(self._history.name, key.name)]
            elif key in self._history.last.settings and not self._has_variants():
                edited[key] = default
        return edited

    def write(self, wanted: NodeSettings) -> NodeSettings:
        """Give the function those of the wanted settings that can be its defaults, and return the others."""
        others, now = dict(wanted), _defaults(self._space.sites, self._history.name)
        for key, default in now.items():
            if key in wanted and self._fits(key, wanted[key], is_rewritten=default != self._old.get(key)):
                self._set(key, others.pop(key))
            elif key in self.settings and (approved := self._approved(key)) and default == self._old[key]:
                self._set(key, approved)
        return others

    def _fits(self, key: Setting, value: SettingValue, *, is_rewritten: bool) -> bool:
        """Return whether a value should be the default. `is_rewritten`: the merge has brought another default."""
        space, last = self._space, self._history.last
        is_filled = key.name in space.nodes or key.name in last.version.dag or key.name in last.version.inputs
        if self._is_shared or is_filled or key.name in not_for_defaults(last.spec) or not is_literal(value.text):
            return False
        if key in self.settings and self.settings[key].identity == value.identity:
            return True
        if _COMPUTED & self._given.keys():
            return False
        if key in self._given:
            is_unchanged = self._given[key].identity == value.identity and not is_rewritten
            if is_unchanged or not can_remove(space.sites.one(self._history.name), key):
                return False
        return not self._has_variants()

    def _has_variants(self) -> bool:
        """Return whether the file makes further nodes of the function."""
        sites = self._space.sites
        for use in sites.project.uses(sites.one(self._history.name).functions[-1]):
            parent = use.cell.parents[use.node]
            is_specified = isinstance(parent, ast.Call) and ast.unparse(parent.func).endswith("NodeSpec")
            if is_specified or getattr(parent, "attr", "") in ("as_node", "sweep", "__wrapped__"):
                return True
        return False

    def _approved(self, key: Setting) -> SettingValue | None:
        """Return the default that the run's latest function has."""
        text = self._history.last.code.function.text
        default = defaults_of(text).get(key.name)
        return None if default is None else expression_value(ast.get_source_segment(text, default) or "")

    def _set(self, key: Setting, value: SettingValue) -> None:
        space = self._space
        function = space.sites.one(self._history.name).functions[-1]
        assert isinstance(function.node, Function)
        default = function.cell.place(literal_defaults(function.node)[key.name])
        if value_identity(literal_defaults(function.node)[key.name]) != value.identity:
            text = value.text if '"""' in value.text else value.text.replace("\n", f"\n{default.indent}")
            space.project = space.project.replaced(default, text)


def untuned(history: NodeHistory, sites: NodeSites) -> set[bytes]:
    """Return the identities that a node's function in the file had before a pull gave it the run's values."""
    tuned = _tuned(history, sites)
    if not tuned:
        return set()
    identities = set()
    for text in {function.text for function in history.functions()}:
        function, before = copy_tree(sites.all(history.name)[-1].functions[-1].node), defaults_of(text)
        assert isinstance(function, Function)
        defaults = literal_defaults(function)
        restored = {defaults[key.name]: before[key.name] for key in tuned if key.name in before}
        arguments = function.args
        arguments.defaults = [restored.get(default, default) for default in arguments.defaults]
        arguments.kw_defaults = [default and restored.get(default, default) for default in arguments.kw_defaults]
        texts = {ast.unparse(function), masked_code(ast.unparse(function))}
        identities |= {identity_of(parsed(text).body[0], function.name) for text in texts}
    return identities


def _tuned(history: NodeHistory, sites: NodeSites) -> NodeSettings:
    """Return the defaults of a node's function in the file that are values which the run has given the node."""
    if not any(key.is_param for state in history.states for key in state.settings):
        return {}
    given = _given(sites, history.name)
    defaults = {key: default for key, default in _defaults(sites, history.name).items() if key not in given}
    return {key: default for key, default in defaults.items() if default.identity in _run_values(history, key)}


def _defaults(sites: NodeSites, name: str) -> NodeSettings:
    """Return the literal defaults of a node's function in the file; none if a call makes the node."""
    site = sites.get(name)
    if site is None or site.is_call:
        return {}
    function = site.functions[-1]
    assert isinstance(function.node, Function)
    defaults = literal_defaults(function.node).items()
    return {
        Setting(key, True): SettingValue(function.cell.place(node).text, value_identity(node)) for key, node in defaults
    }


def _given(sites: NodeSites, name: str) -> NodeSettings:
    site = sites.get(name)
    return {} if site is None else settings_of(sites, site)


def _run_values(history: NodeHistory, key: Setting) -> set[bytes]:
    return {state.settings[key].identity for state in history.states if key in state.settings}


def _run_defaults(history: NodeHistory, key: Setting) -> set[bytes]:
    texts = {function.text for function in history.functions()}
    defaults = (defaults_of(text).get(key.name) for text in texts)
    return {value_identity(default) for default in defaults if default is not None}
