"""Chooses the screen for a value: this is the function behind `core.base.screens.show`.

Widgets are imported when they are needed, because that takes long and a small installation lacks them.
"""

from __future__ import annotations

from functools import partial
from typing import Any

from ..core.base.screens import Screen
from ..lab import Lab, ProposalHandle, Run, SharedDraft, Study
from ..lab.kernel import in_kernel
from ..lab.lab import lab_of
from ..lab.notebook.live_graph import LiveGraph
from .model.drafts import draft_text
from .render.pictures import pictures_of
from .render.study import study_svg
from .render.svg import dag_svg, run_svg

PLAIN, SVG = "text/plain", "image/svg+xml"


def render(value: object, screen: Screen) -> Any:
    """Return the screen of a value."""
    match screen, value:
        case "output", Run() as run:
            return {**_run_widget(run), SVG: run_svg(run.feed.state)}
        case "output", Study() as study:
            return {**_board_widget(study), SVG: study_svg(repr(study).strip("<>"), study.state)}
        case "output", SharedDraft() as draft:
            return {**_draft_widget(draft), PLAIN: draft_text(draft), SVG: dag_svg(draft.dag)}
        case "output", ProposalHandle() as proposal:
            from .notebook.version_offers import offer_of_cells

            return offer_of_cells(proposal)
        case "output", _:
            return pictures_of(value)
        case "dashboard", Lab() as lab:
            from .notebook.widget import WorkbenchWidget
            from .session.user_session import Identity

            return WorkbenchWidget(lab, Identity(lab.owner.id, "notebook"))
        case "report", Run() as run:
            from .render.report import report

            lab = lab_of(run)
            standings = lab.standings(run.agents)
            return report(run.events(), run.log(), standings, lab.owner.id, view=run.view, code=run.code())
        case "cells", Lab():
            from .notebook.reload_offers import watch_cells

            return watch_cells()
        case "cells", LiveGraph() as graph:
            from .notebook.live_cells import LiveCells

            return LiveCells(graph)
    raise TypeError(f"there is no screen {screen!r} for {value!r}")


def _run_widget(run: Run) -> dict[str, Any]:
    if not in_kernel():
        return {}
    from .notebook.widget import RunWidget
    from .session.user_session import Identity, UserSession

    lab = lab_of(run)
    return _bundle_of(RunWidget(run, UserSession(lab, Identity(lab.owner.id, "notebook"))))


def _board_widget(study: Study) -> dict[str, Any]:
    if not in_kernel():
        return {}
    from .notebook.widget import BenchWidget
    from .session.board import BoardSession
    from .session.user_session import Identity, UserSession

    lab = lab_of(study)
    user = UserSession(lab, Identity(lab.owner.id, "notebook"))
    return _bundle_of(BenchWidget(partial(BoardSession, user, study), kind="StudyBoard"))


def _draft_widget(draft: SharedDraft) -> dict[str, Any]:
    if not in_kernel():
        return {}
    from .notebook.widget import DraftWidget

    return _bundle_of(DraftWidget(draft))


def _bundle_of(widget: Any) -> dict[str, Any]:
    """Return a widget as a notebook stores it, without its own text."""
    found = widget._repr_mimebundle_()
    data = found[0] if isinstance(found, tuple) else found or {}
    return {kind: content for kind, content in data.items() if kind != PLAIN}
