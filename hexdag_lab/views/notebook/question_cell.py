"""The output of a question's cell: the agent's work, and then its answer.

The answer arrives after the cell has ended, so the cell gets two outputs at once. The first is the live view. The
second has the same as HTML and as text, and is replaced as the answer changes. The view hides it, and a saved notebook
shows it.
"""

from __future__ import annotations

import secrets
import threading
from contextlib import suppress
from functools import partial
from html import escape
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

from IPython.display import DisplayHandle, publish_display_data

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import SETTLED
from hexdag_lab.lab import Run, waiting
from hexdag_lab.lab.kernel import current_shell, in_kernel
from hexdag_lab.lab.notebook.questions import outdated_variables, questions_in
from hexdag_lab.lab.run import file_comparer, reopener
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.views.model.changed_findings import changed_findings
from hexdag_lab.views.model.finding import finding_of, mark_outdated_variables
from hexdag_lab.views.model.question_cell import why_not_asked
from hexdag_lab.views.model.study_data import SavedPicture
from hexdag_lab.views.render.finding import finding_html, finding_text
from hexdag_lab.views.session.updates import Updates

if TYPE_CHECKING:
    from .question_widget import QuestionWidget

_WIDGET = "application/vnd.jupyter.widget-view+json"
#: Without its kernel, JupyterLab says "model not found" in place of the view. This hides that.
_WITHOUT_DEAD_VIEW = (
    "<style>.jp-OutputArea-child:has(+ .jp-OutputArea-child .{}):not(:has(.hexdag-workbench)){{display:none}}</style>"
)
_NO_FORMULAS = "tex2jax_ignore mathjax_ignore"  # MathJax would take "$5 or $6" for a formula

_followers: WeakKeyDictionary[Any, _Follower] = WeakKeyDictionary()  # by shell


def show_question(run: Run, name: str) -> None:
    """Display a run's question below the cell that is running.

    It waits for the answer only where a program executes the notebook, which saves it when the last cell ends."""
    if not in_kernel():  # a terminal cannot replace what it has shown
        print(_terminal_text(run.view, name))
        return
    shell: Any = current_shell()
    request = shell.parent_header or {}
    # Unlike a browser, nbclient and nbval do not offer `input()`.
    is_headless = not request.get("content", {}).get("allow_stdin", True)
    if is_headless:
        _await_answer(run, name)

    cell = _QuestionCell(run.view, name, shell.user_ns)
    if not is_headless:
        cell.show_view(run, request.get("content", {}).get("code", ""))
    cell.show_picture()

    follower = _followers.get(shell)
    if follower is None or not follower.follows(run):
        if follower is not None:
            follower.stop()
        follower = _followers[shell] = _Follower(run, shell, is_headless=is_headless)
    follower.add(request.get("metadata", {}).get("cellId") or name, cell)


def _terminal_text(view: RunView, name: str) -> str:
    if absence := why_not_asked(view.state, name):
        return absence
    finding = finding_of(view, name)
    if view.state.nodes[name].state in SETTLED:
        return finding_text(finding)
    hint = f"{name}.result() waits for the result, and {name}.explanation() gives the words."
    return f"{finding['agent']} has the question. {hint}"


def _await_answer(run: Run, name: str) -> None:
    """Wait until a question has ended, or needs a person, for whom a later cell may speak."""

    def has_stopped(state: RunState) -> bool:
        has_ended = not why_not_asked(state, name) and state.nodes[name].state in SETTLED
        return has_ended or waiting.is_at_standstill(state)

    wait = partial(
        waiting.wait, awaited_people=waiting.people_only, is_enough=lambda _: True, mentions_rejections=False
    )
    wait(run.feed, has_stopped, None)
    # Code that was running on earlier data may finish first. Reading `run.feed` then starts it with the new data.
    wait(run.feed, has_stopped, None)
    waiting.await_previews(run.feed, [name])


class _QuestionCell:
    """The outputs of one execution of a question's cell."""

    def __init__(self, view: RunView, name: str, variables: dict[str, object]) -> None:
        self.name = name
        self._variables = variables
        self._outdated_variables: tuple[str, ...] = ()  # at the last update
        self._css_class = "hexdag-question"
        self._handle = DisplayHandle()
        self._widget: QuestionWidget | None = None
        self.is_at_rest = False  # whether its question had ended at the last update
        self._picture = self._draw(view)

    def show_view(self, run: Run, source: str) -> None:
        try:
            from .question_widget import QuestionWidget
        except ImportError:  # there are no widgets, so the picture stays in sight
            return
        self._css_class += f"-{secrets.token_hex(4)}"  # its rule holds for all notebooks of a page
        self._picture["css_class"] = self._css_class
        self._widget = QuestionWidget(
            run, self.name, source=source, variables=self._variables, picture=lambda: self._picture
        )
        view = {"version_major": 2, "version_minor": 0, "model_id": self._widget.model_id}
        publish_display_data({"text/plain": "", _WIDGET: view})
        self._picture = self._draw(run.view)

    def show_picture(self) -> None:
        self._handle.display(self._bundle(), raw=True)

    def send_picture(self) -> None:
        self._handle.update(self._bundle(), raw=True)

    def update(self, view: RunView) -> bool:
        """Bring both outputs up to date. Return whether the picture was sent."""
        rec = view.state.nodes.get(self.name)
        self.is_at_rest = rec is not None and rec.state in SETTLED
        before = self._picture
        self._picture = self._draw(view)
        if self._picture != before:
            self.send_picture()
        if self._widget is not None:
            self._widget.refresh()
        return self._picture != before

    def misses_changed_variable(self) -> bool:
        return self._outdated_variables != outdated_variables(self._variables, self.name)

    def close(self) -> None:
        if self._widget is not None:
            self._widget.close()

    def _draw(self, view: RunView) -> SavedPicture:
        text = why_not_asked(view.state, self.name)
        html = escape(text)
        self._outdated_variables = outdated_variables(self._variables, self.name)
        if not text:
            finding = finding_of(view, self.name)
            mark_outdated_variables(finding, self._outdated_variables)
            if finding["state"] == "working" and self._widget is not None:  # it has each step
                finding["text"] = f"{finding['agent']} is at work"
            finding["cost"] = ""  # nbval compares the picture with that of another run
            text, html = finding_text(finding), finding_html(finding)
        html = f'<div class="{self._css_class}"><div class="{_NO_FORMULAS}">{html}</div></div>'
        if self._widget is not None:
            html += _WITHOUT_DEAD_VIEW.format(self._css_class)
        return {"css_class": self._css_class, "html": html, "text": text}

    def _bundle(self) -> dict[str, str]:
        return {"text/plain": self._picture["text"], "text/html": self._picture["html"]}


class _Follower:
    """Keeps all of a notebook's question cells up to date, so that a cell at rest needs no thread."""

    def __init__(self, run: Run, shell: Any, *, is_headless: bool) -> None:
        self._reopen, self._feed, self._events = reopener(run), run.feed, shell.events
        self._is_headless = is_headless
        self._cells: dict[str, _QuestionCell] = {}  # by the id of the notebook's cell
        self._maybe_lost: set[_QuestionCell] = set()
        self._view: RunView | None = None  # at the last update
        self._questions = questions_in(shell)
        self._marks = 0  # of the questions, at the last update
        self._lock = threading.Lock()
        self._updates = Updates(lambda _: None, lambda _: self._update())
        self._updates.do(partial(self._updates.follow, self._feed, file_comparer(run)))
        self._events.register("post_run_cell", self._after_cell)

    def follows(self, run: Run) -> bool:
        return run.feed is self._feed

    def add(self, cell_id: str, cell: _QuestionCell) -> None:
        with self._lock:
            if (earlier := self._cells.get(cell_id)) is not None:
                earlier.close()
            self._cells[cell_id] = cell
        self._updates.do(self._update)  # the answer may have arrived while the cell was drawn

    def stop(self) -> None:
        self._updates.stop()
        self._events.unregister("post_run_cell", self._after_cell)

    def _update(self) -> None:
        with self._lock, suppress(HexdagError):  # the lab is closed, or the run deleted
            view = self._reopen().view
            changed = None if self._view is None else changed_findings(self._view, view)
            earlier_marks, self._marks = self._marks, self._questions.marks
            for cell in self._cells.values():
                # Most cells of a notebook are at rest while one question is worked on.
                is_due = changed is None or cell.name in changed or not cell.is_at_rest
                is_due = is_due or (self._marks != earlier_marks and cell.misses_changed_variable())
                if is_due and cell.update(view):
                    self._maybe_lost.add(cell)
            self._view = view

    def _after_cell(self, _: object) -> None:
        """Send the latest pictures from within a cell, because nbclient drops what arrives between two."""
        if not self._is_headless:
            if self._marks != self._questions.marks:
                self._updates.do(self._update)
            return
        waiting.await_previews(self._feed)
        self._update()
        with self._lock:
            while self._maybe_lost:
                self._maybe_lost.pop().send_picture()
