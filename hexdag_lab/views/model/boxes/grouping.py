"""Groups the nodes of a drawing into boxes, tables and stacks, and chooses the lines between them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from hexdag_lab.core.base.speedups import in_bulk
from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.core.dag.tasks import TaskInWords, is_task, task_of
from hexdag_lab.views.model import wording

from .data import NO_NODE, NO_STATE, Box, ChangeMark, Chip, GraphPicture
from .drawing import Drawing, DrawnNode
from .origins import MAX_TITLE, Origin, kind_of
from .tables import find_table

MIN_STACK = 3  #: nodes
MIN_TASK_STACK = 9  #: tasks of one agent; fewer are too unlike to hide their titles
MAX_UNLIKE = 100  #: chips of one wave; nobody reads more, so they are a stack too
MAX_EDITORS = 2  #: that a node names, the latest first
NOT_CHANGED = (ChangeMark.NONE, ChangeMark.ADDED, ChangeMark.WOULD_ADD)


@in_bulk
def picture_of(drawing: Drawing, shown: Collection[str] | None = None) -> GraphPicture:
    """Return the picture of a drawing, without states. Nodes that are not `shown` are counted in two stacks."""
    ids = sorted(drawing.nodes, key=lambda id_: _position(drawing.nodes[id_]))
    numbers = {id_: number for number, id_ in enumerate(ids)}
    nodes = [drawing.nodes[id_] for id_ in ids]
    edges = {(numbers[up], numbers[down]): mark for (up, down), mark in drawing.edges.items()}
    ups: dict[int, list[int]] = {}
    for up, down in edges:
        ups.setdefault(down, []).append(up)

    members = [number for number, id_ in enumerate(ids) if shown is None or id_ in shown]
    columns, waves, context = _columns(members, nodes)
    for node, column in zip(nodes, columns, strict=True):
        node.wave = column  # waves without a shown node are left out
    boxes = _boxes(members, nodes, ups) + context
    # Only a stack of nodes that are not shown can stand after a node that it feeds.
    edges = {(up, down): mark for (up, down), mark in sorted(edges.items()) if columns[up] < columns[down]}
    return GraphPicture(
        names=[node.spec.name for node in nodes],
        titles=[(number, _title(task)) for number, node in enumerate(nodes) if (task := task_of(node.spec))],
        codes=[NO_STATE] * len(nodes),
        marks=[node.mark.value for node in nodes],
        notes=[node.note for node in nodes],
        columns=columns,
        waves=waves,
        boxes=boxes,
        edges=[end for edge in edges for end in edge],
        links=_links(boxes, edges),
        letters=[(number, ", ".join(node.letters)) for number, node in enumerate(nodes) if node.letters],
        clashes=drawing.clashes,
    )


def _title(task: TaskInWords) -> str:
    return wording.clean(task.shown_title, MAX_TITLE)


def _position(node: DrawnNode) -> tuple[int, int, str]:
    return node.source.origin.order, node.source.rank, node.spec.name


def _boxes(members: list[int], nodes: Sequence[DrawnNode], ups: Mapping[int, list[int]]) -> list[Box]:
    """Return the boxes in the order in which they came, which no later version changes."""
    groups: dict[str, list[int]] = {}
    for number in members:
        groups.setdefault(nodes[number].source.origin.key, []).append(number)
    framed = {key: group for key, group in groups.items() if _has_frame(group, nodes)}
    latest = _latest_box_above([number for group in framed.values() for number in group], nodes, ups)

    boxes: list[tuple[tuple[int, int, str], Box]] = []
    loose: list[int] = []
    for key, group in groups.items():
        # What lies below a later box leaves its own, or that box would stand inside this one.
        earliest = min(latest[number] for number in group)
        inside = [number for number in group if latest[number] == earliest or key not in framed]
        origin = nodes[group[0]].source.origin
        box = _box(origin, inside, nodes, ups)
        if "table" in box or "head" in box:
            boxes.append(((origin.order, -1, key), box))
        taken = set(nodes_in(box))
        loose += [number for number in group if number not in taken]
    for chip in _chips(loose, nodes):
        first = nodes[chip["nodes"][0]]
        byline = _byline([nodes[number].source.origin for number in chip["nodes"]])
        if byline and first.mark in NOT_CHANGED:  # beside "changed", it would read as the author of the change
            chip["byline"] = byline
        boxes.append((_position(first), Box(key=f"node {first.spec.name}", chips=[chip])))
    return [box for _, box in sorted(boxes, key=lambda pair: pair[0])]


def _has_frame(group: Sequence[int], nodes: Sequence[DrawnNode]) -> bool:
    origin = nodes[group[0]].source.origin
    return origin.head is not None and (len(group) > 1 or origin.is_subgraph or "letter" in origin.head)


def _latest_box_above(framed: list[int], nodes: Sequence[DrawnNode], ups: Mapping[int, list[int]]) -> list[int]:
    """Return, for each node, the order of the latest box that it is in or lies below."""
    latest = [0] * len(nodes)
    if not framed:
        return latest
    for number in framed:
        latest[number] = nodes[number].source.origin.order
    for number in sorted(ups, key=lambda number: nodes[number].wave):
        latest[number] = max(latest[number], *(latest[up] for up in ups[number]))
    return latest


def _box(origin: Origin, members: list[int], nodes: Sequence[DrawnNode], ups: Mapping[int, list[int]]) -> Box:
    """Return the box of an origin. Without a frame, it has only the nodes of its table."""
    box = Box(key=origin.key or "table", chips=[])
    table = find_table(members, nodes, ups)
    if table is not None:
        box["table"] = table
    if origin.head is not None and _has_frame(members, nodes):
        in_table = set(nodes_in(box))
        box["head"] = origin.head.copy()
        if changed := _changed_by(in_table, nodes):
            box["head"]["changed"] = changed
        if changed := _changed_by(members, nodes):
            box["head"]["all_changed"] = changed
        box["chips"] = _chips([number for number in members if number not in in_table], nodes)
    return box


def _chips(members: Iterable[int], nodes: Sequence[DrawnNode]) -> list[Chip]:
    """Return a stack for like nodes of one wave and one author, and a chip for each other node."""
    alike: dict[tuple[int, str, ChangeMark, str], list[int]] = {}
    for number in sorted(members):
        node = nodes[number]
        head = node.source.origin.head
        alike.setdefault((node.wave, kind_of(node.spec), node.mark, head["by"] if head else ""), []).append(number)
    chips: list[Chip] = []
    unlike: dict[tuple[int, ChangeMark, str], list[int]] = {}
    for (wave, kind, mark, author), numbers in alike.items():
        if len(numbers) >= (MIN_TASK_STACK if is_task(nodes[numbers[0]].spec) else MIN_STACK):
            chips.append(Chip(nodes=numbers, label=f"{kind} × {len(numbers):,}"))
        else:
            unlike.setdefault((wave, mark, author), []).extend(numbers)
    for numbers in unlike.values():
        if len(numbers) > MAX_UNLIKE:
            chips.append(Chip(nodes=sorted(numbers), label=counted(len(numbers), "node")))
        else:
            chips += [Chip(nodes=[number]) for number in numbers]
    for chip in chips:
        if changed := _changed_by(chip["nodes"], nodes):
            chip["changed"] = changed
    return sorted(chips, key=lambda chip: chip["nodes"][0])


def _changed_by(members: Collection[int], nodes: Sequence[DrawnNode]) -> str:
    """Return "changed by dba · v7", with a count if there are several nodes. A marked change has another author."""
    changed = [node for number in members if (node := nodes[number]).source.changes and node.mark in NOT_CHANGED]
    if not changed:
        return ""
    changes = sorted((change for node in changed for change in node.source.changes), reverse=True)
    editors = listed(list(dict.fromkeys(editor for _, editor in changes)), most=MAX_EDITORS)
    count = f"{len(changed):,} " if len(members) > 1 else ""
    return f"{count}changed by {editors} · v{changes[0][0]}"


def _byline(origins: Sequence[Origin]) -> str:
    heads = [origin.head for origin in origins if origin.head is not None and not origin.is_quiet]
    if not heads:
        return ""
    versions = sorted({head["version"] for head in heads})
    span = f"v{versions[0]}" if len(versions) == 1 else f"v{versions[0]}–v{versions[-1]}"
    return " · ".join(filter(None, [heads[0]["by"], span]))


def _columns(members: list[int], nodes: Sequence[DrawnNode]) -> tuple[list[int], list[tuple[int, int]], list[Box]]:
    """Return each node's column, each column's wave numbers, and the stacks of the nodes that are not shown."""
    real_waves = sorted({node.wave for node in nodes if node.mark is not ChangeMark.WOULD_ADD})
    wave_numbers = {wave: number for number, wave in enumerate(real_waves, 1)}
    shown_waves = sorted({nodes[number].wave for number in members})
    waves = [(wave_numbers.get(wave, 0),) * 2 for wave in shown_waves]
    hidden = sorted(set(range(len(nodes))).difference(members))
    earlier = [number for number in hidden if nodes[number].wave < shown_waves[0]]
    others = [number for number in hidden if nodes[number].wave >= shown_waves[0]]

    positions = {wave: column for column, wave in enumerate(shown_waves, bool(earlier))}
    columns = [positions.get(node.wave, 0) for node in nodes]
    stacks = []
    for word, numbers in (("earlier", earlier), ("other", others)):
        if not numbers:
            continue
        column = 0 if numbers is earlier else len(waves)
        spanned = [wave_numbers.get(nodes[number].wave, 0) for number in numbers]
        waves.insert(column, (min(spanned), max(spanned)))
        for number in numbers:
            columns[number] = column
        chip = Chip(nodes=numbers)
        if len(numbers) > 1:
            chip["label"] = counted(len(numbers), f"{word} node")
        stacks.append(Box(key=word, chips=[chip]))
    return columns, waves, stacks


def _links(boxes: list[Box], edges: Mapping[tuple[int, int], ChangeMark]) -> list[tuple[int, int, int]]:
    """Return one edge for each pair of boxes, and inside a box for each pair of chips. A table counts as one chip."""
    places: dict[int, tuple[int, int]] = {}
    for position, box in enumerate(boxes):
        places |= dict.fromkeys(nodes_in(box), (position, -1))
        for index, chip in enumerate(box["chips"]):
            places |= dict.fromkeys(chip["nodes"], (position, index))
    links: dict[object, tuple[int, int, int]] = {}
    for (up, down), mark in edges.items():
        start, end = places[up], places[down]
        if start != end:
            pair = (start, end) if start[0] == end[0] else (start[0], end[0])
            links.setdefault((pair, mark), (up, down, mark.value))
    return list(links.values())


def nodes_in(box: Box) -> list[int]:
    """Return all nodes of a box."""
    rows = box["table"]["cells"] if "table" in box else []
    cells = [number for row in rows for number in row if number != NO_NODE]
    return cells + [number for chip in box["chips"] for number in chip["nodes"]]
