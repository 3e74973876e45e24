"""*Request a review*: adds a colleague to a run, and gives an address at which he can vote."""

from __future__ import annotations

import secrets
import threading
import weakref
from collections.abc import MutableMapping
from urllib.parse import urlencode

from hexdag_lab.core.base.errors import HexdagError, NotAllowed, Refused
from hexdag_lab.core.proposals.proposal import run_of
from hexdag_lab.lab import Lab
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.reviewers import add_reviewer

from .dashboard_process import DashboardProcess

_tokens: weakref.WeakKeyDictionary[Lab, MutableMapping[str, str]] = weakref.WeakKeyDictionary()
_servers: weakref.WeakKeyDictionary[Lab, dict[str, DashboardProcess]] = weakref.WeakKeyDictionary()
_starting = threading.Lock()


def served_with(lab: Lab, tokens: MutableMapping[str, str]) -> None:
    """Note that this process serves a lab's dashboard, so that a reviewer needs only one more token."""
    _tokens[lab] = tokens


def request_review(lab: Lab, proposal: str, name: str, *, by: str, in_notebook: bool) -> str:
    """Return the address of a proposal for a reviewer. On a served page, it is relative to that page."""
    run_id = run_of(lab.proposal(proposal).id)
    _check_may_request(lab, run_id, name, by)
    tokens = None if in_notebook else _tokens.get(lab)
    if tokens is None and not lab.address:
        text = "this lab is in memory, so no browser can open it"
        raise Refused(text, rule="in-memory", fix='open it with a store, as in hx.Lab(store="sqlite:///lab.db")')
    add_reviewer(connection_of(lab), run_id, name)
    page = urlencode({"page": "Review", "proposal": proposal})
    if tokens is None:
        return f"{_own_server(lab, name)}&{page}"
    token = next((token for token, agent in tokens.items() if agent == name), secrets.token_urlsafe(24))
    tokens[token] = name
    return f"?token={token}&{page}"


def _check_may_request(lab: Lab, run_id: str, name: str, by: str) -> None:
    """Raise unless `by` may request a review link for `name`."""
    # An address votes in all runs of the lab, so nobody may get one for a member of somebody else's run.
    owner = lab.open_run(run_id).feed.state.owner
    if by != owner:
        raise NotAllowed(f"{by} may not request a review of run {run_id}", rule="owner", fix=f"ask {owner}")
    if name == by:
        raise Refused(f"{name} is your own name", rule="name", fix="type the name of a colleague")
    of_others = (lab.open_run(row.id).feed.state for row in lab.runs() if row.by != by)
    if name == lab.owner.id or any(name in state.seats for state in of_others):
        fix = f"run `hexdag-lab serve --agent NAME` in the lab's folder for the address of {name}"
        raise NotAllowed(f"{name} also votes in runs that are not yours", rule="name-taken", fix=fix)


def _own_server(lab: Lab, name: str) -> str:
    """Return the address of a dashboard for one person. It runs until the lab is closed, or this process ends."""
    with _starting:
        servers = _servers.setdefault(lab, {})
        if name not in servers or not servers[name].is_running:
            servers[name] = connection_of(lab).closes.enter_context(DashboardProcess(lab.address, name))
        if address := servers[name].address():
            return address
    raise HexdagError(f"the dashboard did not start; run `hexdag-lab serve --agent {name}` in a terminal to see why")
