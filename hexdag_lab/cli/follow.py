"""Shows an active run on a terminal, and asks the person about proposals."""

from __future__ import annotations

import os
import select
import shlex
import sys
import time
from collections.abc import Callable
from contextlib import nullcontext, suppress
from types import TracebackType
from typing import Any

from rich.console import Console, Group
from rich.live import Live
from rich.text import Text

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.explain.needed import needed_for
from hexdag_lab.core.machine.explain.story import seen_by, sentence
from hexdag_lab.core.machine.proposals.call_ballots import why_not_editable
from hexdag_lab.core.machine.questions.questions import may_answer
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.lab import Run
from hexdag_lab.runtime.publish.run_view import reader_of
from hexdag_lab.views.model import wording
from hexdag_lab.views.model.questions import question_card, typed_result
from hexdag_lab.views.render import terminal

from .call_editing import assignments

FRAME = 0.1  #: seconds
POLL_INTERVAL = 1.0  #: seconds between checks whether a process still leads the run
#: events that are not logged, because another line has the same information or they are not of interest
SILENT = (*{*ev.UNHOOKED} - {ev.HoldBegan, ev.HoldEnded, ev.GoalChecked}, ev.ProposalOpened, ev.ProposalApplied)
WORDS = {
    **dict.fromkeys(("y", "yes", "a", "approve"), Choice.APPROVE),
    **dict.fromkeys(("n", "no", "r", "reject"), Choice.REJECT),
    **dict.fromkeys(("c", "change", "changes", "request_changes"), Choice.REQUEST_CHANGES),
    **dict.fromkeys(("d", "done"), Choice.WAS_DONE),
}
EDIT_WORDS = ("e", "edit")


def follow(
    run: Run,
    console: Console,
    person: str | None,
    gone: Callable[[], bool] = lambda: False,
    after: int = 0,
) -> None:
    """Show a run until it rests.

    person  the person who is asked about proposals here; None: nobody
    gone    returns whether no process leads the run any more; then this returns
    after   in a log: print only events with a higher seq
    """
    watch = LeaderWatch(gone)
    if not console.is_terminal:
        _lines(run, console, watch, after)
        return
    asks = person is not None and sys.stdin.isatty()
    with Keyboard() if asks else nullcontext() as keys, Live(console=console, auto_refresh=False) as live:
        screen = _Screen(run, console, str(person), keys)
        while not screen.draw(live) and not watch.gone():
            screen.listen()


class LeaderWatch:
    """Checks from time to time whether a process still leads the run."""

    def __init__(self, gone: Callable[[], bool]) -> None:
        self._ask, self._next = gone, time.monotonic() + POLL_INTERVAL

    def gone(self) -> bool:
        """Whether no process leads; False between two checks."""
        if time.monotonic() < self._next:
            return False
        self._next = time.monotonic() + POLL_INTERVAL
        return self._ask()


class _Screen:
    """The screen, with the proposal that the person is asked about."""

    def __init__(self, run: Run, console: Console, person: str, keys: Keyboard | None) -> None:
        self._run, self._console, self._person, self._keys = run, console, person, keys
        self._asked: str | None = None
        self._seen = ""  # the effect digest of the proposal as it is on the screen
        self._above = ""  # what is printed above the screen: a "question", a "diff", or a "card" with its diff
        self._said = ""

    def draw(self, live: Live) -> bool:
        """Draw the latest state. Returns whether the run has ended."""
        state = self._run.view.state
        asked = self._question(state)
        proposal = state.proposals.get(asked or "")
        seen = "" if proposal is None else proposal.seen
        if (asked, seen) != (self._asked, self._seen):
            self._asked, self._seen, self._above, self._said = asked, seen, "", ""
            if self._keys is not None:
                self._keys.forget()  # text from before the question is not an answer
        width, height = self._console.size
        self._print_long_question(state)
        prompt = self._prompt(self._asked) if self._asked else []
        height -= terminal.height_of(Group(*prompt), width) + 1
        read = reader_of(self._run.view)
        shown = terminal.run(state, time.time(), width, height, self._asked, read=read)
        if proposal is not None and terminal.height_of(shown, width) > height:  # it would hide the question
            live.update(Group(terminal.reminder(state, proposal), *prompt))
            if self._above != "card":
                terminal.print_card(self._console, state, proposal, self._person, read=read)
                self._above = "card"
        else:
            live.update(Group(shown, *prompt))
        if proposal is not None and not self._above and not terminal.fits(state, proposal, width, height):
            for line in terminal.study_lines(state, proposal):
                self._console.print(line)
            terminal.print_diff(self._console, state, proposal)
            self._above = "diff"
        live.refresh()
        return bool(state.resting)

    def _print_long_question(self, state: RunState) -> None:
        """Print a long question above the screen, which would cut it. It may have the arguments of an action."""
        if self._asked is None or self._asked not in state.questions or self._above:
            return
        text = Text(question_card(state, state.questions[self._asked], self._person).text)
        if terminal.height_of(text, self._console.width) > self._console.height // 2:
            self._console.print(text)
            self._above = "question"

    def listen(self) -> None:
        """Wait a moment for input."""
        if self._keys is None:
            time.sleep(FRAME)
            return
        line = self._keys.read(FRAME)
        if line and self._asked:
            self._said = self._vote(self._asked, line)

    def _question(self, state: RunState) -> str | None:
        """An open proposal or question that waits for this person."""
        if self._keys is None:
            return None
        found = [p.id for p in state.open_proposals() if self._person in needed_for(state, p, self._person).names]
        found += [q.id for q in state.open_questions() if self._person in may_answer(state, q)]
        if self._asked in found and self._asked in state.steps.waits.values():  # other items ask while it is read
            return self._asked
        return found[0] if found else None

    def _prompt(self, asked: str) -> list[Text]:
        typed = self._keys.line if self._keys else ""
        if asked in self._run.view.state.questions:
            card = question_card(self._run.view.state, self._run.view.state.questions[asked], self._person)
            choice = f" [{'/'.join(card.options)}]" if card.options else f" {card.example}"
            text = "The question is above" if self._above else card.text
            asker = card.item and f"{card.asker}: "
            question = Text.assemble(asker, (text, "bold"), f"{choice}: ", typed, ("▏", "blink"))
            hint = f"or with its result, {card.result_with}: JSON or text" if card.result_with else ""
            return [question, Text(self._said or hint or card.countdown(time.time()), "red" if self._said else "dim")]
        question = Text.assemble(
            (f"{self._person}, approve? ", "bold"), "[y]es, [n]o why, [c]hange what: ", typed, ("▏", "blink")
        )
        if self._said:
            return [question, Text(self._said, "red")]
        other = self._other_choices(asked) or f"in another terminal: hexdag-lab vote {asked} approve"
        return [question, Text(f"or {other}", "dim", overflow="ellipsis", no_wrap=True)]

    def _other_choices(self, asked: str) -> str:
        state = self._run.view.state
        proposal = state.proposals[asked]
        earlier = None if proposal.call is None else proposal.call.earlier
        choices = []
        if earlier is not None:
            choices.append("it was [d]one")
        if earlier is not None and earlier.is_reworded:
            choices.append("[d all] for all reworded calls")
        if why_not_editable(state, proposal, self._person) is None:
            choices.append("[e]dit NAME=VALUE")
        return ", ".join(choices)

    def _vote(self, asked: str, line: str) -> str:
        """Cast the typed vote, or give the typed answer. Returns an error message, or ""."""
        if asked in self._run.view.state.questions:
            return self._answer(asked, line)
        word, _, rest = line.removeprefix("it was ").partition(" ")
        word = word.lower().rstrip(".,:;!")
        if word not in WORDS and word not in EDIT_WORDS:
            return f"not understood: {line[:40]!r}"
        try:
            self._cast(asked, word, rest.strip())
        except (HexdagError, ValueError) as error:
            return str(error)
        return ""

    def _cast(self, asked: str, word: str, rest: str) -> None:
        proposal = self._run.proposal(asked)
        if word in EDIT_WORDS:
            texts = assignments(shlex.split(rest) or [""], "an edit, with quotes around a text,")
            proposal.vote(self._person, Choice.APPROVE, via="terminal", arguments=proposal.typed_arguments(texts))
            return
        choice = WORDS[word]
        step = proposal.step
        name, is_assignment, _ = rest.partition("=")
        if choice is Choice.APPROVE and is_assignment and step is not None and name.strip() in step.arguments:
            raise ValueError("a yes would run the call as it is; to correct it, type: e NAME=VALUE")
        for_all = choice is Choice.WAS_DONE and rest == "all"
        proposal.vote(self._person, choice, "" if for_all else rest, "terminal", seen=self._seen, for_all=for_all)

    def _answer(self, asked: str, line: str) -> str:
        result = ""
        if self._run.view.state.questions[asked].ask.takes_result:
            line, _, result = line.partition(":")
        try:
            self._run.question(asked).answer(self._person, line.strip(), "terminal", result=typed_result(result))
        except HexdagError as error:
            return str(error)
        return ""


def _lines(run: Run, console: Console, watch: LeaderWatch, seen: int) -> None:
    """Print one line for each event after `seen`, for logs and pipes."""
    while True:
        over = run.view.state.resting
        for event in run.events(after=seen):
            seen = event.seq
            if not isinstance(event, SILENT) and (text := _line(event, run.view.state)):
                console.print(f"{seen:>5}  {text}", soft_wrap=True)
        if over or watch.gone():
            return
        time.sleep(FRAME)


def _line(event: ev.AnyEvent, state: RunState) -> str:
    reason = wording.clean(masked_words(event.proposal.reason), 120) if isinstance(event, ev.ProposalMade) else ""
    return sentence(seen_by(event, "", state), proposals=state.proposals) + (f', "{reason}"' if reason else "")


# -- Reads lines while the screen is redrawn. The terminal does not echo or buffer them, so the screen can show them.


with suppress(ImportError):  # on Windows, the commands must get far enough to name WSL
    import termios


class Keyboard:
    """A context in which `read()` returns typed lines; Ctrl-C still interrupts. `line` is the incomplete line."""

    def __init__(self) -> None:
        self.line = ""
        self._ended = False
        self._before: list[Any] | None = None

    def __enter__(self) -> Keyboard:
        self._fd = sys.stdin.fileno()
        self._before = termios.tcgetattr(self._fd)
        modes = termios.tcgetattr(self._fd)
        modes[3] &= ~(termios.ICANON | termios.ECHO)
        termios.tcsetattr(self._fd, termios.TCSADRAIN, modes)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        assert self._before is not None
        termios.tcsetattr(self._fd, termios.TCSADRAIN, self._before)

    def read(self, seconds: float) -> str | None:
        """The next complete line, or None after the timeout. Empty lines are ignored."""
        if self._ended or not select.select([self._fd], [], [], seconds)[0]:
            time.sleep(seconds if self._ended else 0)
            return None
        for character in self._typed():
            if character in "\r\n":
                line, self.line = self.line.strip(), ""
                if line:
                    return line
            elif character in "\x7f\b":
                self.line = self.line[:-1]
            elif character.isprintable():
                self.line += character
        return None

    def _typed(self) -> str:
        try:
            data = os.read(self._fd, 1024)
        except OSError:  # the terminal has been closed
            data = b""
        self._ended = not data
        return data.decode("utf-8", "replace")

    def forget(self) -> None:
        """Drop what was typed before the question."""
        self.line = ""
        termios.tcflush(self._fd, termios.TCIFLUSH)
