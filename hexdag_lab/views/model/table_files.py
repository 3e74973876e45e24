"""The whole of a table in a finding, as a CSV file."""

from __future__ import annotations

from hexdag_lab.core.base.errors import HexdagError, NotAllowed, NotFinished
from hexdag_lab.core.runs.run import NodeRecord, Tried
from hexdag_lab.pickling.pickler import only_data
from hexdag_lab.runtime.publish import run_view
from hexdag_lab.runtime.publish.run_view import RunView

from .finding import is_hidden, tried_answer
from .finding_data import TableAddress, TableFile
from .result_parts import is_agents_pickle, is_preview_of, pieces_of
from .result_tables import Grid, csv_of

MAX_READ = 200_000_000  #: bytes of a result
MAX_CELLS = 2_000_000
MAX_FILE = 50_000_000  #: characters that are sent to a page


def table_file(view: RunView, address: TableAddress) -> TableFile:
    """Return the file, without secrets.

    Raises:
        HexdagError: If a page may not have it, or the result is no longer the one that the reader sees.
    """
    state, node = view.state, address["node"]
    proposal = state.proposals.get(address["proposal"])
    rec: NodeRecord | Tried | None = state.nodes.get(node)
    call = f"run.result({node!r})"
    if address["proposal"]:
        rec = tried_answer(state, proposal) if proposal is not None and proposal.node == node else None
        call = f"run.proposal({address['proposal']!r}).proposed_answer.result"
    if node not in state.dag or rec is None or rec.result is None or rec.fence != address["fence"]:
        raise NotFinished("This result has been replaced since. Save the new one.")

    def refusal(why: str) -> NotAllowed:
        return NotAllowed(
            f"This page cannot save the whole table, because {why}", rule="table", fix=f"in Python, {call} has it"
        )

    read = run_view.reader_of(view)
    preview = run_view.preview(read, node, rec)
    if is_hidden(state, node) or preview.kind == "none":
        raise refusal("of preview=False")
    if rec.result.size > MAX_READ:
        raise refusal("it is too large")
    if is_agents_pickle(state, node, rec.result):
        raise refusal("loading it could run an agent's code")
    try:
        with only_data():
            value = read(node, rec.fence, rec.result)
    except (HexdagError, ImportError, OSError) as error:
        raise refusal(f"it cannot be read here ({error})") from error
    named = [piece for name, piece in pieces_of(value) if isinstance(piece, Grid) and name == address["name"]]
    if not is_preview_of(preview, value) or len(named) <= address["number"]:
        raise refusal("it knows only a preview of it")
    grid = named[address["number"]]
    if grid.length * grid.width <= MAX_CELLS and (text := csv_of(grid, MAX_FILE)):
        return {"csv": text}
    raise refusal("it is too large")
