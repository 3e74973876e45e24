"""Merges a node's parameters, options and edges into the decorator or the call that makes it."""

from __future__ import annotations

import ast
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from hexdag_lab.core.dag.code.source.literals import bracketed, literal, quoted
from hexdag_lab.core.dag.code.source.pieces import Piece, is_plain_value, value_identity, value_of
from hexdag_lab.core.dag.code.syntax import parsed
from hexdag_lab.core.dag.tasks import TEXT, TITLE, task_name
from hexdag_lab.core.machine.history import ABSENT, three_way

from . import syntax
from .cells import Position, SourceCell
from .history import (
    OPTIONS,
    NodeHistory,
    NodeRevision,
    Setting,
    SettingValue,
    expression_value,
    import_piece,
    option_value,
    param_value,
)
from .project import MergeConflict, Unwritable
from .sites import UNWRAPPED, NodeSite, NodeSites, keywords, task_arguments
from .workspace import Workspace

NodeSettings = dict[Setting, SettingValue]
_COMPUTED = Setting("", True)  #: stands for parameters whose names are not written out, as in `**more`
_COMPUTED_OPTIONS = Setting("", False)
INPUTS = Setting("inputs", False)
_AGENT, _TEXT, _TITLE = Setting("agent", False), Setting(TEXT, True), Setting(TITLE, True)


def settings_of(sites: NodeSites, site: NodeSite) -> NodeSettings:
    """Return the parameters and options that the file gives a node."""
    inherited = _inherited(sites, site)
    if site.kind == "sweep":
        own = {Setting(key, True): param_value("", value) for key, value in sites.swept(site.place)[site.name].items()}
    elif site.kind == "task":
        own = _written_in_task(sites, site.place)
    else:
        own = dict(_written(sites, site.place, as_node=site.kind == "as_node"))
    return inherited | own


def _inherited(sites: NodeSites, site: NodeSite) -> NodeSettings:
    found = dict(_written(sites, site.inherits, as_node=False)) if site.inherits else {}
    if site.kind != "NodeSpec" and site.name != getattr(site.functions and site.functions[-1].node, "name", ""):
        found.pop(Setting("outputs", False), None)
    return found


def _written(sites: NodeSites, call: Position, *, as_node: bool) -> Iterator[tuple[Setting, SettingValue]]:
    """The parameters and options that a decorator or a call gives to a node."""
    constants, given = sites.project.constants(call.cell.file), keywords(call.node)

    def value(expression: ast.expr) -> SettingValue:
        return SettingValue(call.cell.place(expression).text, value_identity(expression, constants))

    params = {key: one for key, one in given.items() if key != "after"} if as_node else {}
    if not as_node and "params" in given:
        params = _entries(given["params"])
        with suppress(ValueError, AttributeError):
            known = value_of(params.get("", ast.Dict([], [])), constants).items()
            yield from ((Setting(key, True), param_value("", item)) for key, item in known)
            params.pop("", None)
    yield from ((Setting(key, True), value(one)) for key, one in params.items())
    for key, one in () if as_node else given.items():
        found: SettingValue | None = value(one)
        if key in OPTIONS:
            with suppress(ValueError, TypeError):
                found = option_value(key, value_of(one, constants))
        if found is not None and key not in ("name", "fn", "params", "deps"):
            yield Setting(key, False), found


def _written_in_task(sites: NodeSites, call: Position) -> NodeSettings:
    """The settings that a call of `task` gives. Its first three arguments have other names there."""
    file, arguments = call.cell.file, task_arguments(call.node)
    found = {key: value for key, value in _written(sites, call, as_node=False) if key.name not in ("text", "title")}
    for name, key in {"agent": _AGENT, "text": _TEXT, "title": _TITLE}.items():
        if given := arguments.get(name):
            found[key] = SettingValue(call.cell.place(given).text, value_identity(given, sites.project.constants(file)))
    if (title := sites.title_of_task(file, call.node)) is not None:
        found[_TITLE] = param_value("", title)._replace(text=found.get(_TITLE, param_value("", title)).text)
    return found


def task_call(space: Workspace, file: str, name: str, settings: NodeSettings, deps: Position | None = None) -> str:
    """Return the call of `task` that makes a node with these settings."""
    if _COMPUTED_OPTIONS in settings or not settings.keys() >= {_AGENT, _TEXT, _TITLE}:
        raise Unwritable("its arguments are computed; change it by hand")
    arguments = [settings[_AGENT].text, settings[_TEXT].text, f"title={settings[_TITLE].text}"]
    title = space.sites.value(file, ast.parse(f"({settings[_TITLE].text})", mode="eval").body)
    if not isinstance(title, str) or task_name(title) != name:
        arguments.append(f"name={quoted(name)}")
    arguments += [f"{key.name}={value.text}" for key, value in settings.items() if key not in (_AGENT, _TEXT, _TITLE)]
    arguments += [] if deps is None else [f"deps={deps.text}"]
    return bracketed(f"{space.spelled('task', file)}(", arguments, ")", depth=0)


def _entries(mapping: ast.expr) -> dict[str, ast.expr]:
    if isinstance(mapping, ast.Dict):
        keys = (str(key.value) if isinstance(key, ast.Constant) else "" for key in mapping.keys)
        return dict(zip(keys, mapping.values, strict=True))
    is_dict = isinstance(mapping, ast.Call) and ast.unparse(mapping.func) == "dict" and not mapping.args
    return keywords(mapping) if is_dict else {"": mapping}


def merged_settings(space: Workspace, history: NodeHistory, mine: NodeSettings | None) -> NodeSettings:
    """Return the settings that the file should give a node. `mine`: those that it gives, or None for a new node."""
    site = space.sites.get(history.name)
    assert site is not None
    theirs = {key: respelled(space, site.place.cell.file, value) for key, value in history.last.settings.items()}
    found = dict(mine or {})
    for key in dict.fromkeys(key for state in history.states for key in state.settings):
        if mine is None or (_identity(mine, key) != _identity(theirs, key) and _is_behind(space, history, key, mine)):
            found.pop(key, None)
            found |= {key: theirs[key]} if key in theirs else {}
    for key, value in found.items():
        if value.lacks:
            raise Unwritable(f"the value of {key.name} is {value.lacks}, which is never written; set it by hand")
    return found


def changes_of(history: NodeHistory, key: Setting) -> tuple[list[NodeRevision], NodeRevision | None]:
    """Return the states in which a setting changed, and the last of them that came from the file."""
    changes = list(history.changes(lambda state: _identity(state.settings, key)))
    return changes, next((state for state in reversed(changes) if state.in_file or state.own_code), None)


def _is_behind(space: Workspace, history: NodeHistory, key: Setting, mine: NodeSettings) -> bool:
    """Return whether the file has to take the run's value of a setting. Raises `MergeConflict`."""
    own, theirs = _identity(mine, key), _identity(history.last.settings, key)
    changes, base = changes_of(history, key)
    earlier = {_identity(state.settings, key) for state in changes}
    winner = three_way(own, theirs, base=_identity(base.settings, key) if base else ABSENT, earlier=earlier)
    computed = not is_plain_value(own) if own else (_COMPUTED if key.is_param else _COMPUTED_OPTIONS) in mine
    if winner == "mine" and not computed:
        space.kept.append(f"{key.name} of {history.name}")
    if winner in ("same", "mine"):
        return False
    if winner == "conflict" and not computed and not (base is None and own is None):
        values = (one[key].text if key in one else "no value" for one in (mine, history.last.settings))
        text = "{} of {} is {} in the file and {} in the run".format(key.name, history.name, *values)
        raise MergeConflict(f"{text} (v{changes[-1].version.number}); undo the edit in the file, or change the run")
    space.taken.add(changes[-1].version.number)
    return True


def _identity(settings: Mapping[Setting, SettingValue], key: Setting) -> bytes | None:
    return settings[key].identity if key in settings else None


def write_settings(space: Workspace, name: str, wanted: NodeSettings) -> None:
    """Make the file give a node these settings."""
    site = space.sites.get(name)
    assert site is not None
    now = settings_of(space.sites, site)
    keys = [key for key in now | wanted if key.name and _identity(now, key) != _identity(wanted, key)]
    if not keys:
        return
    if not site.is_call and INPUTS in keys:
        raise Unwritable(f"@hx.node cannot say inputs={(now | wanted)[INPUTS].text}; use hx.NodeSpec for it")
    site = editable(space, name)
    inherited = _inherited(space.sites, site)
    if site.kind == "task":
        call = task_call(space, site.place.cell.file, name, wanted, _own_deps(site))
        text = call if '"""' in call else call.replace("\n", f"\n{site.place.indent}")
        space.project = space.project.replaced(site.place, text)
    elif any(key in inherited and key not in wanted for key in keys):
        assert site.given is not None
        respecify(space, name, f"{site.given.text}.{UNWRAPPED}", wanted)
    elif site.kind == "as_node" and any(not key.is_param or key.name == "after" for key in keys):
        assert site.given is not None
        respecify(space, name, site.given.text, {key: one for key, one in wanted.items() if inherited.get(key) != one})
    else:
        text = site.place.text
        for key in keys:
            value = wanted[key].text if key in wanted else None
            if value and '"""' not in value:
                value = value.replace("\n", f"\n{site.place.indent}")
            edit = _with_param if key.is_param and site.kind != "as_node" else syntax.with_keyword
            text = edit(text, key.name, value)
        space.project = space.project.replaced(site.place, _without_empty_call(text, site))


def can_remove(site: NodeSite, key: Setting) -> bool:
    """Return whether a parameter is written out in a decorator's `params=`, beside nothing that is computed."""
    given = keywords(site.place.node).get("params")
    entries = {} if given is None else _entries(given)
    return key.name in entries and "" not in entries


def _without_empty_call(text: str, site: NodeSite) -> str:
    return text.removesuffix("()") if site.kind == "decorator" else text


def _with_param(call: str, name: str, value: str | None) -> str:
    statement: Any = parsed(call).body[0]
    given = keywords(statement.value).get("params")
    old = "{}" if given is None else ast.get_source_segment(call, given) or "{}"
    if value is None and given is not None and name not in _entries(given):
        raise Unwritable(f"its parameter {name} was removed in the run, but is set in {old}; remove it there")
    new = syntax.with_entry(old, name, value)
    return syntax.with_keyword(call, "params", None if "".join(new.split()) in ("{}", "dict()") else new)


def editable(space: Workspace, name: str) -> NodeSite:
    """Return the site of a node, after giving it a decorator or a call of its own if it has none."""
    site = space.sites.one(name)
    if site.kind == "plain":
        decorator = space.spelled("node", site.place.cell.file)
        space.project = space.project.with_decorator(space.sites.one(name).place, decorator)
    elif site.kind == "sweep":
        assert site.given is not None
        calls = [
            f"{site.given.text}.as_node({', '.join([quoted(node), *(f'{k}={literal(v)}' for k, v in params.items())])})"
            for node, params in space.sites.swept(site.place).items()
        ]
        lines = "".join(f"{site.place.indent}    {call},\n" for call in calls)
        space.project = space.project.replaced(site.place, f"[\n{lines}{site.place.indent}]")
    return space.sites.one(name)


def respecify(space: Workspace, name: str, function: str, settings: NodeSettings) -> None:
    """Replace the call that makes a node with a `NodeSpec` of a function."""
    site = editable(space, name)
    if _COMPUTED in settings or _COMPUTED_OPTIONS in settings:
        raise Unwritable(f"its settings are computed in {site.place.where}; change it by hand")
    deps = sorted({name for place in _deps(site) for name in space.sites.names_in(place.cell.file, place.node)})
    if "" in deps:
        raise Unwritable(f"its upstreams are computed in {site.place.where}; change it by hand")
    parts = [quoted(name), function]
    if params := [f"{quoted(key.name)}: {value.text}" for key, value in settings.items() if key.is_param]:
        parts.append(f"params={{{', '.join(params)}}}")
    parts += [f"{key.name}={value.text}" for key, value in settings.items() if not key.is_param]
    parts += [f"deps={literal(deps)}"] if deps else []
    call = f"{space.spelled('NodeSpec', site.place.cell.file)}({', '.join(parts)})"
    space.project = space.project.replaced(space.sites.one(name).place, call)


# -- edges


def _own_deps(site: NodeSite) -> Position | None:
    given = keywords(site.place.node).get("after" if site.kind == "as_node" else "deps")
    return None if given is None or site.kind == "sweep" else site.place.cell.place(given)


def _deps(site: NodeSite) -> list[Position]:
    own, decorator = _own_deps(site), site.inherits
    inherited = keywords(decorator.node).get("deps") if decorator and not (own and site.kind == "NodeSpec") else None
    return [*filter(None, [own]), *([decorator.cell.place(inherited)] if decorator and inherited else [])]


def merge_edges(space: Workspace, history: NodeHistory, *, is_new: bool) -> None:
    """Give a node the upstreams that no parameter names, and take those away that the run has cut."""
    name, last = history.name, history.last
    for up in sorted(frozenset[str]().union(*(state.deps for state in history.states))):
        site = space.sites.get(name)
        assert site is not None
        places = [*_deps(site), *space.sites.links.get(name, ())]
        named = {place: space.sites.names_in(place.cell.file, place.node) for place in places}
        listing = [place for place in places if up in named[place]]
        change = _last_change(history, up)
        dag = last.version.dag
        is_missing = not listing and up not in _named_in_inputs(space, site)
        if up in last.deps and is_missing and (is_new or not change.in_file):
            _link(space, name, up)
        elif up not in {*dag.dependencies(name), *last.deps} and listing:
            _unlink(space, name, up, listing[0])
        else:
            if up in dag and up not in dag.dependencies(name) and not change.in_file and {""} in named.values():
                raise Unwritable(f"its edge from {up} was removed, but its upstreams are computed; remove it by hand")
            continue
        space.taken.add(change.version.number)


def _named_in_inputs(space: Workspace, site: NodeSite) -> list[object]:
    """Return what a task's `inputs=` names, as in an exported file. It need not stand in `deps` too."""
    written = keywords(site.place.node).get("inputs") if site.kind == "task" else None
    inputs = written and space.sites.value(site.place.cell.file, written)
    return list(inputs.values()) if isinstance(inputs, dict) else []


def _last_change(history: NodeHistory, up: str) -> NodeRevision:
    return list(history.changes(lambda state: up in state.deps))[-1]


def _link(space: Workspace, name: str, up: str) -> None:
    """Write the edge from `up` to `name` into the decorator or the call that makes `name`."""
    site = editable(space, name)
    old = _own_deps(site) or (next(iter(_deps(site)), None) if site.kind == "NodeSpec" else None)
    if old is None:
        items = []
    elif isinstance(old.node, ast.List | ast.Tuple | ast.Set):
        items = [old.cell.place(item).text for item in old.node.elts]
    else:
        items = [old.text]
    keyword = "after" if site.kind == "as_node" else "deps"
    text = syntax.with_keyword(site.place.text, keyword, f"[{', '.join([*items, quoted(up)])}]")
    space.project = space.project.replaced(site.place, text)


def _unlink(space: Workspace, name: str, up: str, place: Position) -> None:
    """Remove the edge from `up` to `name`, in whichever form it is written at `place`."""
    cell, site = place.cell, space.sites.one(name)
    items = getattr(place.node, "elts", [place.node])
    item = next((one for one in items if space.sites.names_in(cell.file, one) == {up}), None)
    parent = cell.parents[place.node]
    if item is not None and len(items) > 1:
        new = place, syntax.without_item(place.text, items.index(item))
    elif item is not None and place == _own_deps(site):
        text = syntax.with_keyword(site.place.text, "after" if site.kind == "as_node" else "deps", None)
        new = site.place, _without_empty_call(text, site)
    elif item is not None and isinstance(parent, ast.BinOp) and not isinstance(item, ast.BinOp):
        new = cell.place(parent), cell.place(parent.right).text
    elif item is not None and isinstance(parent, ast.Call) and isinstance(parent.func, ast.Attribute):
        alone = len(parent.args) == 1 or parent.func.attr == "add_edge"
        call, index = cell.place(parent), parent.args.index(place.node)  # type: ignore[arg-type]
        new = call, cell.place(parent.func.value).text if alone else syntax.without_item(call.text, index)
    else:
        raise Unwritable(f"its edge from {up} was removed, but others share it in {place.where}; remove it by hand")
    space.project = space.project.replaced(*new)


# -- Writes the classes in a parameter's value under names that are free in a file.


def respelled(space: Workspace, file: str, value: SettingValue) -> SettingValue:
    """Return a value as a file can have it: `datetime.date(…)` or `date_(…)`, if `date` means something else there."""
    if not value.imports:
        return value
    spellings = {piece.name: _spelling(space, file, piece) for piece in value.imports}
    cell, text = SourceCell("", None, value.text), value.text
    names = [(cell.span(node), node.id) for node in cell.find(ast.Name) if node.id in spellings]
    for (start, end), name in sorted(names, reverse=True):
        text = text[:start] + spellings[name][0] + text[end:]
    imports = tuple(dict.fromkeys(piece for _, piece in spellings.values()))
    return expression_value(text)._replace(imports=imports, lacks=value.lacks)


def _spelling(space: Workspace, file: str, piece: Piece) -> tuple[str, Piece]:
    """Return an expression for what an import binds, and the import that it needs."""
    if _is_free(space, file, piece):
        return piece.name, piece
    kind, module, *_ = piece.text.split()
    whole = import_piece(f"import {module}")
    if _is_free(space, file, whole):
        return f"{module}.{piece.name}" if kind == "from" else module, whole
    alias = piece
    while not _is_free(space, file, alias):
        alias = import_piece(f"{piece.text.partition(' as ')[0]} as {alias.name}_")
    return alias.name, alias


def _is_free(space: Workspace, file: str, piece: Piece) -> bool:
    """Return whether neither the file nor the run's code gives the name of an import another meaning."""
    statements = space.project.statements(file)
    meanings = {statement.meaning(piece.name) for _, statement in statements if piece.name in statement.binds}
    pieces = (one for history in space.nodes.values() for one in history.last.code.pieces)
    meanings |= {one.identity for one in pieces if one.proposed and one.name == piece.name}
    return meanings <= {piece.identity} and piece.name not in space.nodes
