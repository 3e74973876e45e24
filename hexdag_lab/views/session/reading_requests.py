"""Answers a page that needs the other readings of an answer, or the preview of a decision."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.trials.readings import options_for, options_in
from hexdag_lab.lab import Run
from hexdag_lab.lab.readings import request_preview, request_readings
from hexdag_lab.views.model.assumption_box import preview_of_click
from hexdag_lab.views.model.finding_data import ShownDecision
from hexdag_lab.views.model.messages import PreviewRequest, ReadingsRequest, ToPage

from .updates import PageClosed
from .user_session import done

_log = logging.getLogger(__name__)


def send_readings(
    request: ReadingsRequest | PreviewRequest, open_run: Callable[[], Run], viewer: str, send: Callable[[ToPage], None]
) -> None:
    """Start what the page needs, and reply without waiting for it. The thread is for a slow store or leader."""

    def answer() -> None:
        message = done(request["n"], "")
        try:
            if request["t"] == "preview":
                message["answer"] = _preview(open_run(), request, viewer)
            else:
                message["text"] = _start(open_run(), request)
        except HexdagError as error:
            message["text"] = str(error)
        except Exception as error:  # the page waits for the answer
            _log.exception("readings could not be shown")
            message["text"] = f"This could not be computed ({type(error).__name__}). The server's log says why."
        with suppress(PageClosed):
            send(message)

    threading.Thread(target=answer, name="hexdag-readings", daemon=True).start()


def _start(run: Run, request: ReadingsRequest) -> str:
    if "node" in request:
        return request_readings(run, request["node"])
    state = run.state
    proposal = state.proposals.get(request.get("proposal", ""))
    return "" if proposal is None else request_preview(run, options_in(state, proposal))


def _preview(run: Run, request: PreviewRequest, viewer: str) -> ShownDecision:
    node, name, option = request["node"], request["name"], request["option"]
    if not viewer:
        raise HexdagError("Sign in to see what a decision would move.")
    request_readings(run, node, name)  # this is the click that a decided or slow assumption waits for
    obstacle = request_preview(run, options_for(run.state, name, option))
    decision = preview_of_click(run.view.seen_by(viewer), name, option, node)
    if obstacle and not decision["is_over"]:
        decision.update({"headline": obstacle, "is_over": True})
    return decision
