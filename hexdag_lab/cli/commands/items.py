"""The command `items`: lists the items of a map, shows one in full, or exports them."""

from __future__ import annotations

import argparse
import shlex
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

from hexdag_lab.cli.csv_export import add_excel_flag, check_excel_flag, export_csv
from hexdag_lab.cli.parser import Commands, screen, version, watched
from hexdag_lab.core.base.safe_text import quoted, safe_line
from hexdag_lab.core.base.wording import counted, first_few
from hexdag_lab.runtime.publish.case_passes import was_stage
from hexdag_lab.runtime.publish.item_cells import sorted_by
from hexdag_lab.runtime.publish.item_list import FIRST
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.runtime.publish.shown_items import ShownItems

from .calls import wrapped

if TYPE_CHECKING:
    from hexdag_lab.views.model.item_data import ItemQuery, OpenedItem
    from hexdag_lab.views.model.item_table import ItemTable

MAX_LINES = 17  #: of items and their errors, so that the list fits into 25 lines
MAX_NAMED = 12  #: columns or keys in an error


def add(commands: Commands) -> None:
    """Add it to the parser."""
    items = commands.add("items", _items, "list the items of a map with their results; show or export them", "run")
    items.add_argument("node", help="the name of a map")
    items.add_argument("--search", default="", metavar="TEXT", help="only those with this text in a value or an error")
    only = items.add_mutually_exclusive_group()
    only.add_argument("--state", choices=(*FIRST, "waiting", "done", "would listen"), help="only those in this state")
    only.add_argument("--changed-since", type=version, metavar="VERSION", help="only those with another result")
    items.add_argument("--sort", default="", metavar="COLUMN", help="such as cost, actions or result.total")
    items.add_argument("--descending", action="store_true", help="put the largest first")
    items.add_argument("--columns", nargs="+", default=[], metavar="COLUMN", help="list only these columns")
    output = items.add_mutually_exclusive_group()
    output.add_argument("--all", action="store_true", help="list all, and not only the first screen")
    output.add_argument("--show", metavar="ITEM", help="show the item with this position or key in full")
    output.add_argument("--export", metavar="FILE", help="write their whole values to a new .csv file")
    add_excel_flag(items)
    items.add_argument("--unmasked", action="store_true", help="export all values as they are, including secrets")


def _items(options: argparse.Namespace) -> None:
    from hexdag_lab.views.model.item_table import ItemTable

    check_excel_flag(options)
    if options.unmasked and options.export is None:
        raise ValueError("--unmasked is only for a CSV file; use it with --export FILE.csv")
    with watched(options.store) as lab:
        run = lab.open_run(options.run)
        if was_stage(run.state, options.node):
            _stage_items(run.view, options)
            return
        listed = run.items(options.node)  # refuses any other node
        items = ShownItems(run.view, options.node)
        if not items and options.export is None:
            print(listed)
            return
        query = _query(items, options)
        table = ItemTable(items, query)
        if options.sort or options.columns:
            ids = table.column_ids()
            _check_columns(options, ids)
            if options.columns:
                query["columns"] = {id_: id_ in options.columns for id_ in ids}
        if items.dry_run_note:
            print(items.dry_run_note)
        if (opened := table.opened()) is not None:
            _print_item(opened, options)
        elif options.export is not None:
            _export(list(table.csv_rows(table.matching(), is_masked=not options.unmasked)), options)
        else:
            _print_list(table, options)
        for note in items.notes:
            print(safe_line(note))


def _stage_items(view: RunView, options: argparse.Namespace) -> None:
    """Print or export the items of a queue's stage, which are its cases."""
    from hexdag_lab.views.model.case_table import case_columns, case_csv_rows, case_row, opened_case, sort_value
    from hexdag_lab.views.render.terminal_items import row_lines

    if options.changed_since is not None:
        raise ValueError(f"each case of the queue {view.id} has only one version; leave out --changed-since")
    if options.show is not None:
        item = opened_case(view.cases.find(options.show))
        results = {stage["name"]: stage["result"] for stage in item["case"]["stages"]}
        _print_item({**item, "result": results.get(options.node, [])}, options)
        return
    cases = view.cases.page(only=options.state or "", search=options.search, size=len(view.cases)).cases[::-1]
    query: ItemQuery = {"node": options.node, "columns": dict.fromkeys(options.columns, True)}
    if cases and (options.sort or options.columns):
        ids = dict.fromkeys(id_ for case in cases for id_ in case_row(case)["cells"])
        _check_columns(options, ["key", *ids])
    if options.sort:
        query["sort"] = options.sort
        cells = [sort_value(case, options.sort) for case in cases]
        cases = [cases[place] for place in sorted_by(cells, range(len(cases)), descending=options.descending)]
    if options.export is not None:
        keys = [case.key for case in cases]
        _export(case_csv_rows(view.cases, keys, sys.maxsize, is_masked=not options.unmasked), options)
        return
    rows = list(map(case_row, cases if options.all else cases[:MAX_LINES]))
    columns = [column for column in case_columns(rows, query, view.cases.test_labels) if column["id"] != "age"]
    for column in columns:
        if options.columns or column["part"] == "review":  # the result needs the room
            column["is_shown"] = column["id"] in options.columns
    print(*row_lines(rows, columns, query, screen().width), sep="\n")
    print(f"{len(rows):,} of {counted(len(cases), 'case')}; --all lists all, and --show KEY shows one in full")


def _query(items: ShownItems, options: argparse.Namespace) -> ItemQuery:
    query: ItemQuery = {
        "node": items.node,
        "search": options.search,
        "only": options.state or "",
        "sort": options.sort,
        "descending": options.descending,
    }
    if (since := options.changed_since) is not None:
        if since not in items.earlier_versions:
            known = first_few([f"v{number}" for number in items.earlier_versions], MAX_NAMED) or "no other version"
            raise ValueError(f"--changed-since cannot take v{since}: {items.node} has earlier results in {known}")
        query.update({"only": "changed", "since": since})
    if options.show is not None:
        keys = list(map(items.key, range(len(items))))
        if options.show not in keys:
            raise ValueError(f"{items.node} has no item {options.show!r}; it has {first_few(keys, MAX_NAMED)}")
        query["opened"] = keys.index(options.show)
    return query


def _check_columns(options: argparse.Namespace, ids: list[str]) -> None:
    for name in filter(None, (options.sort, *options.columns)):
        if name not in ids:
            raise ValueError(f"{options.node} has no column {name!r}; it has {first_few(ids, MAX_NAMED)}")


def _print_list(table: ItemTable, options: argparse.Namespace) -> None:
    from hexdag_lab.views.render.terminal_items import item_lines

    matching = table.matching()
    page = table.page(matching, max(1, len(matching)) if options.all else MAX_LINES)
    rows = page["rows"]
    while not options.all and len(rows) + sum(bool(row["error"]) for row in rows) > MAX_LINES:
        rows.pop()
    if (actions := page["actions"]) is not None:
        print(" · ".join([f"since {actions['since']}: {actions['headline']}", *actions["details"], *actions["gaps"]]))
    print(f"{options.node}: {', '.join(f'{count:,} {state}' for state, count in page['states'].items())}")
    if (changed := page["changed"]) and changed["summary"]:
        print(f"since v{changed['version']}: {changed['summary']}")
    if not rows:
        print("no item matches")
        return
    print(*item_lines(page, screen().width), sep="\n")
    if len(rows) < len(matching):
        print(f"{len(rows)} of {counted(len(matching), 'item')}; --all lists all, and --show ITEM shows one in full")


def _print_item(item: OpenedItem, options: argparse.Namespace) -> None:
    print(f"item {item['key']} of {options.node}: {item['state']}")
    for warning in item["warnings"]:
        print(warning)
    for action in item["actions"]:
        print(f"{action['tool']}: {action['change']}")
        for field in action["fields"]:
            print_field(f"  {field['name']}", field["text"])
            if field["before"] is not None:
                print_field("    before", field["before"])
    for part, fields in (("item", item["item"]), ("result", item["result"])):
        for field in fields:
            name = f"{part}.{field['name']}" if field["name"] else part
            print_field(name, field["text"])
            if field["before"] is not None:
                print_field("  before", field["before"])
    if (failure := item["failure"]) is not None:
        print_field("error", f"{failure['error']}\n{failure['trace']}")
    if item["has_steps"]:
        command = shlex.join(["hexdag-lab", "steps", options.run, options.node, "--item", item["key"]])
        print(f"`{command}` shows its steps")


def print_field(name: str, text: str) -> None:
    line = f"{safe_line(name)}: {text}"
    if "\n" in text or len(line) > screen().width:
        line = f"{safe_line(name)}:\n{quoted(wrapped(text))}"
    print(line)


def _export(rows: list[list[Any]], options: argparse.Namespace) -> None:
    from hexdag_lab.views.session.item_pages import export_remark, mask_remark

    path = Path(options.export)
    if path.suffix != ".csv":
        raise ValueError(f"--export writes .csv, not {path.name}; for example, use --export items.csv")
    if path.exists():
        raise ValueError(f"{path} exists already; delete it, or choose another name")
    escaped = export_csv(path, rows, for_excel=options.excel)
    print(export_remark(len(rows) - 1, escaped))
    if not options.unmasked and (remark := mask_remark(rows, "add --unmasked")):
        print(remark)
