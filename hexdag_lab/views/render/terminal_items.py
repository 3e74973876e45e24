"""A page of a map's items in a terminal, with one line for each."""

from __future__ import annotations

from collections.abc import Iterator

from rich.cells import cell_len, set_cell_size

from hexdag_lab.views.model.item_data import ItemColumn, ItemQuery, ItemTablePage, ItemTableRow

MIN_WIDTH = 11  #: of a column with long texts; if that does not fit, fields are left out
CHANGED_SHARE = 3  #: a column with two values and an arrow is as wide as this many others
GAP = "  "


def item_lines(page: ItemTablePage, width: int) -> Iterator[str]:
    return row_lines(page["rows"], page["columns"], page["query"], width)


def row_lines(rows: list[ItemTableRow], all_columns: list[ItemColumn], query: ItemQuery, width: int) -> Iterator[str]:
    """Yield the heads and the rows, and then name the columns that did not fit."""
    if query.get("only") != "changed":  # there is little room for both values
        rows = [{**row, "before": {}} for row in rows]
    changed = {id_ for row in rows for id_ in row["before"]}
    columns = [column for column in all_columns if column["is_shown"]]
    texts = {"key": ["#", *(row["key"] for row in rows)]}
    if any(row["state"] != "done" for row in rows):
        texts["state"] = ["state", *(row["state"] for row in rows)]
    texts |= {column["id"]: [column["head"], *(_cell(row, column["id"]) for row in rows)] for column in columns}
    widths = {id_: max(map(cell_len, cells)) for id_, cells in texts.items()}
    shares = {id_: CHANGED_SHARE if id_ in changed else 1 for id_ in widths}
    kept = {query.get("sort", ""), *query.get("columns", ()), *changed}
    for id_ in _least_needed(columns, kept):
        if sum(min(own, shares[name] * MIN_WIDTH) + len(GAP) for name, own in widths.items()) > width:
            del widths[id_]
    while sum(widths.values()) + len(GAP) * (len(widths) - 1) > width and max(widths.values()) > 1:
        widths[max(widths, key=lambda id_: widths[id_] / shares[id_])] -= 1
    numbers = {column["id"] for column in columns if column["is_number"]}
    for number, error in enumerate(["", *(row["error"] for row in rows)]):
        cells = (_fitted(texts[id_][number], own, is_number=id_ in numbers) for id_, own in widths.items())
        yield GAP.join(cells).rstrip()
        if error:
            yield _fitted(f"{' ' * widths['key']}{GAP}{error}", width).rstrip()
    if others := [column["id"] for column in all_columns if column["id"] not in widths]:
        yield _fitted(f"--columns can also show {', '.join(others)}", width).rstrip()


def _cell(row: ItemTableRow, column: str) -> str:
    text = row["cells"].get(column, "")
    return f"{row['before'][column]} -> {text}" if column in row["before"] else text


def _least_needed(columns: list[ItemColumn], kept: set[str]) -> list[str]:
    """The ids of the columns that may be dropped, the last fields first."""
    ranked = []
    for part in ("item", "result"):
        ids = [column["id"] for column in columns if column["part"] == part]
        ranked += list(enumerate(ids))[1:]
    return [id_ for _, id_ in sorted(ranked, reverse=True) if id_ not in kept]


def _fitted(text: str, width: int, *, is_number: bool = False) -> str:
    if cell_len(text) > width:
        return f"{set_cell_size(text, width - 1)}…"
    return text.rjust(width) if is_number else set_cell_size(text, width)
