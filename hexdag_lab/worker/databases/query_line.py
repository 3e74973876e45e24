"""How a query and its rows pass from one process to another.

The asker sends a head, as JSON, since a sandbox is not trusted. The answer is a head
and some frames for each batch of rows, and then a head with a summary or an error. To hang up cancels the query.
"""

from __future__ import annotations

import pickle
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from decimal import Decimal
from threading import Thread
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from hexdag_lab.model_calls.broker.line import BrokerLine
from hexdag_lab.model_calls.formats.format import Json

from .location import Params, QueryFailed
from .server import ServerUnavailable
lazy from .parameters import params_from_text, params_to_text
lazy from .tables import MAX_FLOAT_DIGITS, plain_column, table_of

if TYPE_CHECKING:
    import pandas as pd

FRAME_BYTES = 2**24


class Summary(NamedTuple):
    """What follows the rows of a query."""

    names: list[str]  #: of the columns
    rounded: list[int]  #: the positions of those that may have quotients
    zone: str  #: of the session; empty if it is not known
    filtered_tables: list[str]  #: those that the query has read, and that row security filters


class Query(Protocol):
    def run(self, send_batch: Callable[[bytes], None]) -> Summary: ...

    def cancel(self) -> None: ...


def packed(rows: Sequence[Sequence[Any]]) -> bytes:
    """Return a batch of rows as bytes. They need no driver to be read."""
    columns: list[tuple[bool, Sequence[Any]]] = []
    for column in zip(*rows, strict=True):
        kinds = set(map(type, column))
        if Decimal in kinds and kinds <= {Decimal, type(None)}:  # a text is pickled ten times as fast
            columns.append((True, [None if value is None else str(value) for value in column]))
        else:
            columns.append((False, plain_column(column, kinds)))
    return pickle.dumps(columns, protocol=5)


def read_table(query: Query) -> pd.DataFrame:
    """Run a query, and return all its rows. As much as possible is done while further batches are on their way."""
    rows: list[Sequence[Any]] = []
    decimal_texts = defaultdict[int, dict[int, list[str | None]]](dict)  # by column, and by the batch's first row

    def add_batch(data: bytes) -> None:
        columns = []
        for position, (is_decimal, values) in enumerate(pickle.loads(data)):
            if is_decimal:
                decimal_texts[position][len(rows)] = values
            columns.append(_numbers(values) if is_decimal else values)
        rows.extend(zip(*columns, strict=True))

    summary = query.run(add_batch)
    table = table_of(rows, summary.names, zone=summary.zone, rounded=summary.rounded)
    for position, batches in decimal_texts.items():
        if table.dtypes.iloc[position].kind == "O":  # one value needs all its digits, so none may be a float
            column = table.iloc[:, position].to_numpy(copy=True)
            for start, texts in batches.items():
                column[start : start + len(texts)] = [None if text is None else Decimal(text) for text in texts]
            table.isetitem(position, column)
    return table


def _numbers(texts: Sequence[str | None]) -> list[Any]:
    """Return floats if these lose no digit, which saves `table_of` most of its time."""
    kind = float if max(map(len, filter(None, texts))) <= MAX_FLOAT_DIGITS else Decimal
    return [None if text is None else kind(text) for text in texts]


class ForwardedQuery:
    """A query that the process at the other end of a line answers. `gone` says what it means if that hangs up."""

    def __init__(self, line: BrokerLine, request: Json, params: Params | None, gone: str) -> None:
        self._line = line
        self._request = request if params is None else {**request, "params": params_to_text(params)}
        self._broken: Exception = ServerUnavailable(gone)

    def run(self, send_batch: Callable[[bytes], None]) -> Summary:
        with closing(self._line):
            try:
                self._line.send(self._request)
            except OSError:
                raise self._broken from None
            while isinstance(part := self._receive(), bytes):
                send_batch(part)
        return part

    def _receive(self) -> bytes | Summary:
        try:
            head = self._line.receive_head()
            if "frames" in head:
                return b"".join(self._line.receive() for _ in range(head["frames"]))
        except OSError:
            raise self._broken from None
        if "error" in head:
            raise (ServerUnavailable if head["is_outage"] else QueryFailed)(head["error"])
        return Summary(*head["summary"])

    def cancel(self) -> None:
        self._broken = QueryFailed("the query was cancelled")
        self._line.hang_up()


def answer(line: BrokerLine, request: Json, make_query: Callable[[Json, Params | None], Query]) -> Summary | Exception:
    """Send the rows of a requested query. Return what has ended it, for `send_ending`."""

    def send_batch(data: bytes) -> None:
        frames = [data[start : start + FRAME_BYTES] for start in range(0, len(data), FRAME_BYTES)]
        line.send({"frames": len(frames)}, *frames)

    try:
        params = params_from_text(request["params"]) if "params" in request else None
        query = make_query(request, params)
        Thread(target=_cancel_at_hang_up, args=(line, query), name="hexdag-query-watch", daemon=True).start()
        return query.run(send_batch)
    except Exception as error:  # a driver or a listener may raise anything
        return error


def send_ending(line: BrokerLine, ending: Summary | Exception) -> None:
    with suppress(OSError):
        if isinstance(ending, Summary):
            line.send({"summary": ending})
        else:
            line.send({"error": str(ending), "is_outage": isinstance(ending, ServerUnavailable)})
    line.hang_up()


def _cancel_at_hang_up(line: BrokerLine, query: Query) -> None:
    with suppress(OSError):
        line.receive()
    query.cancel()
