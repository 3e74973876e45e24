"""Chooses the screen for a value: this is the function behind `core.base.screens.show`.

Widgets are imported when they are needed, because that takes long and a small installation lacks them.
"""

from __future__ import annotations

import secrets
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.screens import Screen
from hexdag_lab.core.dag.cells import has_regions
from hexdag_lab.lab import Lab, ProposalHandle, Run, SharedDraft, Study
from hexdag_lab.lab.inbox import InboxList
from hexdag_lab.lab.kernel import in_kernel
from hexdag_lab.lab.lab import lab_of
from hexdag_lab.lab.notebook.live_graph import LiveGraph
from hexdag_lab.lab.queues.cell import CellsBehind
from hexdag_lab.lab.report import ReportOptions
from hexdag_lab.lab.run import run_holding, run_of_trial
from hexdag_lab.lab.trial import TrialHandle
from hexdag_lab.runtime.publish.call_list import CallList
from hexdag_lab.runtime.publish.conversations.conversation import RecordedConversation
from hexdag_lab.runtime.publish.results_shown import Comparison
from hexdag_lab.support.judge_registry import has_judge, load_part

from .model.drafts import draft_text
from .render.calls import calls_html
from .render.comparison import comparison_html
from .render.pictures import pictures_of
from .render.study import study_svg
from .render.svg import dag_svg, run_svg

PLAIN, HTML, SVG = "text/plain", "text/html", "image/svg+xml"
MAX_LISTED_CALLS = 3  #: calls of tools in the text below the cards of an inbox
#: hides JupyterLab's "model not found" above the picture with a CSS class
_WITHOUT_DEAD_WIDGET = (
    "<style>.jp-OutputArea-child:has(+ .jp-OutputArea-child .{}):not(:has(.hexdag-workbench))"
    " {{ display: none }}</style>"
)


def render(value: object, screen: Screen) -> Any:
    """Return the screen of a value."""
    match screen, value:
        case "output", _:
            return _output(value)
        case "outputs", ProposalHandle() as proposal:
            return _display_card(proposal)
        case "outputs", InboxList() as inbox:
            return _display_inbox(inbox)
        case "dashboard", Lab() as lab:
            from .notebook.widget import WorkbenchWidget
            from .session.user_session import Identity

            return WorkbenchWidget(lab, Identity(lab.owner.id, "notebook"))
        case "report", (Run() as run, ReportOptions() as options):
            from .session.reports import report_of

            return report_of(run, lab_of(run).owner.id, options)
        case "cell", CellsBehind() as behind:
            from .notebook.version_offers import display_queue_offer

            return display_queue_offer(behind)
        case "cells", Lab():
            from .notebook.reload_offers import watch_cells

            return watch_cells()
        case "cells", LiveGraph() as graph:
            from .notebook.live_cells import LiveCells

            return LiveCells(graph)
    if has_judge():
        return load_part("render")(value, screen)
    raise TypeError(f"there is no screen {screen!r} for {value!r}")


def _output(value: object) -> Any:
    match value:
        case Run():
            return {**_run_widget(value), SVG: run_svg(value.feed.state)}
        case Study():
            return {**_board_widget(value), SVG: study_svg(repr(value).strip("<>"), value.state)}
        case SharedDraft():
            return {**_draft_widget(value), PLAIN: draft_text(value), SVG: dag_svg(value.dag)}
        case ProposalHandle():
            return _card_pictures(value, css_class="hexdag-card")
        case CallList():
            return {HTML: calls_html(value)}
        case RecordedConversation():
            from .render.conversation import conversation_html

            return {HTML: conversation_html(value)}
        case Comparison():
            return {HTML: comparison_html(value)}
        case TrialHandle():
            return _trial_widget(value)
    return pictures_of(value)


def _run_widget(run: Run) -> dict[str, Any]:
    if not in_kernel():
        return {}
    from .notebook.widget import RunWidget
    from .session.user_session import Identity, UserSession

    lab = lab_of(run)
    return _bundle_of(RunWidget(run, UserSession(lab, Identity(lab.owner.id, "notebook"))))


def _trial_widget(trial: TrialHandle) -> dict[str, Any]:
    if not in_kernel() or not (trial.rewound or trial.has_maps):
        return {}
    from .notebook.widget import RewindWidget, TrialWidget

    if trial.rewound is None:
        return _bundle_of(TrialWidget(run_of_trial(trial), trial.id))
    return _bundle_of(RewindWidget(run_of_trial(trial), trial.id, *trial.rewound))


def _board_widget(study: Study) -> dict[str, Any]:
    if not in_kernel() or not has_judge():
        return {}
    return _bundle_of(load_part("study_widget")(study))


def _display_card(proposal: ProposalHandle) -> None:
    """Display the live card, and below it a picture that it hides and that a saved notebook keeps.

    They are two outputs, because without a kernel JupyterLab shows nothing of an output that has a widget."""
    from IPython.display import publish_display_data

    from .notebook.proposal_outputs import display_until_decided

    css_class = f"hexdag-card-{secrets.token_hex(4)}"
    widget = _card_widget(proposal, hides=css_class)

    def draw() -> dict[str, str]:
        pictures = {PLAIN: repr(proposal), **_card_pictures(proposal, css_class=css_class)}
        if widget:
            pictures[HTML] += _WITHOUT_DEAD_WIDGET.format(css_class)
        return pictures

    if widget:
        publish_display_data(widget)
    display_until_decided(draw, [proposal.followed])


def _card_widget(proposal: ProposalHandle, *, hides: str) -> dict[str, Any]:
    if not in_kernel():
        return {}
    try:
        from .notebook.widget import ProposalWidget

        return _bundle_of(ProposalWidget(run_holding(proposal), proposal.id, hides=hides))
    except ImportError, HexdagError:  # there are no widgets, or the lab is gone
        return {}


def _display_inbox(inbox: InboxList) -> None:
    from .notebook.proposal_outputs import display_until_decided

    handles = list(inbox)  # the user may change the list
    calls = [handle for handle in handles if isinstance(handle, ProposalHandle) and handle.kind == "tool_call"]
    rest = []
    cards = calls or [handle for handle in handles if isinstance(handle, ProposalHandle) and handle.proposed_answer]
    if cards and _display_approvals(cards[0]) and (unlisted := {call.id for call in calls[MAX_LISTED_CALLS:]}):
        handles = [handle for handle in handles if handle.id not in unlisted]
        rest.append(f"… and {len(unlisted):,} more")
    proposals = [handle.followed for handle in handles if isinstance(handle, ProposalHandle)]
    display_until_decided(lambda: {PLAIN: "[" + ",\n ".join([*map(repr, handles), *rest]) + "]"}, proposals)


def _display_approvals(proposal: ProposalHandle) -> bool:
    """Display the cards of all that waits in the lab of a proposal. Return whether that is possible here."""
    from IPython.display import publish_display_data

    if not in_kernel():
        return False
    try:
        from .notebook.widget import InboxWidget

        publish_display_data(_bundle_of(InboxWidget(lab_of(run_holding(proposal)))))
    except ImportError, HexdagError:  # there are no widgets, or the lab is gone
        return False
    return True


def _card_pictures(proposal: ProposalHandle, *, css_class: str) -> dict[str, str]:
    """Return the picture of a card. That of a plain notebook's study also offers the new text of its cells."""
    from hexdag_lab.runtime.publish.run_view import reader_of

    from .notebook.version_offers import offer_of_cells
    from .render.proposal import card_pictures

    state = proposal.run_state
    pictures = card_pictures(state, state.proposals[proposal.id], css_class=css_class, read=reader_of(proposal))
    if (test := proposal.last_test) is not None:
        pictures[PLAIN] = f"{proposal!r}\n{test!r}"
    if not any(has_regions(node.new) for node in state.proposals[proposal.id].changeset.nodes.values()):
        return pictures
    offer = offer_of_cells(proposal)
    return {PLAIN: offer[PLAIN], HTML: pictures[HTML] + offer[HTML]}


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
