"""Magics for IPython, after `%load_ext hexdag_lab`. They are shortcuts for the public API, and decide nothing.

`%%ask drop(sales, returns)`
    Asks an agent the question that the cell has: see `ask_magic`.
`%%node retries=2, requires={"gpu"}`
    Makes the function that the cell defines a node with these options.
`%lab`, `%lab inbox`
    Shows the runs of the lab, and what waits for a decision.
`%lab why fit`
    Says why a node is not progressing, and what has happened to it.
`%%propose because the tail is long`
    Shows the change that the cell ends with, and a button that proposes it. A cell of plain words goes to an agent
    with a language model instead.
"""

from __future__ import annotations

import argparse
import ast
import re
import shlex
import sys
import time
from collections.abc import Coroutine, Iterator, Mapping
from typing import Any

from IPython.core.error import UsageError
from IPython.core.magic import no_var_expand
from IPython.display import display

from hexdag_lab.agents.llm import LLMAgent
from hexdag_lab.agents.models.config import EXAMPLE
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.syntax import tree_or_none
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.diff import diff
from hexdag_lab.core.dag.followers import followers
from hexdag_lab.core.dag.node import node
from hexdag_lab.core.machine.explain.diffs import proposal_diff
from hexdag_lab.core.machine.explain.dry_runs import marked
from hexdag_lab.core.machine.explain.review import objective_note
from hexdag_lab.core.proposals.proposal import Proposal, run_of
from hexdag_lab.lab import Lab, Run
from hexdag_lab.lab.kernel import in_kernel
from hexdag_lab.lab.lab import connection_of, open_labs
from hexdag_lab.lab.question import QuestionHandle
from hexdag_lab.lab.run_index import GOING_ON
from hexdag_lab.runtime.thread import LoopThread
from hexdag_lab.support.judge_registry import has_judge, load_part
from hexdag_lab.views.model.shown_diff import shown
from hexdag_lab.views.render.pictures import listing

from . import ask_magic

CHANGE = "change"
"""In the cell of `%%propose`: an empty change of the run; afterwards, the one that the cell ends with."""


class Magics:
    """The magics that `%load_ext hexdag_lab` adds."""

    def __init__(self, shell: Any) -> None:
        self.shell = shell

    @no_var_expand  # otherwise IPython replaces {"gpu"} in the line by gpu
    def node(self, line: str, cell: str) -> None:
        """Define a function as a node: `%%node retries=2`. If rerun, it offers to reload it in active runs."""
        names = self._names()
        try:
            options = self._options(line, names)
            function = _last_function(cell)
        except (HexdagError, SyntaxError, NameError, TypeError) as error:
            raise UsageError(f"%%node: {error}") from None
        if not self.shell.run_cell(cell, silent=True).success:  # silent: offers to reload are printed once
            return
        defined = names[function]
        try:
            names[function] = node(getattr(defined, "__hexdag_fn__", defined), **options)
        except (HexdagError, TypeError) as error:
            raise UsageError(f"%%node: {error}") from None

    def _options(self, line: str, names: Mapping[str, Any]) -> dict[str, Any]:
        try:
            return _options(line, names)
        except SyntaxError:  # $name is no Python, but IPython's for the value of a name
            return _options(self.shell.var_expand(line), names)

    def lab(self, line: str) -> None:
        """`%lab`, `%lab inbox` or `%lab why NODE`."""
        verb, *rest = shlex.split(line) or ["status"]
        found = self._lab()
        match verb, rest:
            case "status", []:
                print("\n".join(_status(found)))
            case "inbox", []:
                _show_inbox(found)
            case "why", [name]:
                print("\n".join(_why(found, name)))
            case _:
                raise UsageError("%lab, %lab inbox or %lab why NODE")

    def propose(self, line: str, cell: str) -> Any:
        """Show the change that a cell ends with, and propose it once you press the button, or at once with --yes.

        In the cell, `change` is an empty change of the run: `change.add_node(extra)`. Anything but Python, or any text
        with --ask AGENT, is a request: an agent with a language model drafts the change that is shown."""
        asked = _proposal_of(line)
        run = self._run(asked.run)
        if asked.ask is not None or _in_words(cell):
            change = self._suggested(run, cell, asked)
        else:
            change = self._made(run, cell)
        if change is None:
            return None
        change = change.because(asked.reason) if asked.reason else change
        self._names()[CHANGE] = change = change.because(change.reason, change.in_reply_to, title=asked.title)
        return _asked(run, change, asked.by, asked.yes)

    def _made(self, run: Run, cell: str) -> Changeset | None:
        """The change that a cell of Python ends with; None if it failed, which IPython has shown."""
        names = self._names()
        names[CHANGE] = Changeset.on(run.dag)
        result = self.shell.run_cell(_keeping_last(cell), silent=True)
        if not result.success:
            return None
        change = names.pop(_LAST, None)
        if isinstance(change, Dag):
            change = Changeset.between(run.dag, change)
        if not isinstance(change, Changeset):
            raise UsageError(f"%%propose: the cell ends with {change!r}, not with a change: change.add_node(extra)")
        return change

    def _suggested(self, run: Run, words: str, asked: Any) -> Changeset | None:
        """The change that an agent makes of words; None if it would make none, which is printed with its reason."""
        if asked.yes:
            raise UsageError(
                "%%propose: --yes does not work with a plain-language request, because you have to see the change first"
            )
        agent = _who_suggests(self._lab(), asked.ask)
        print(f"{agent.id} ({agent.model}) is drafting the change; this takes at most {agent.mind.seconds:g} s …")
        try:
            change = _done_beside(agent.suggest(words, run))
        except (HexdagError, ValueError) as error:
            raise UsageError(f"%%propose: {agent.id} could not draft a change: {error}") from None
        if change.empty:
            print(f"{agent.id} would change nothing: {change.reason or 'it does not say why'}")
            return None
        return change.because(f"{' '.join(words.split())} ({agent.id}: {change.reason})")

    def _names(self) -> dict[str, Any]:
        names: dict[str, Any] = self.shell.user_ns
        return names

    def _lab(self) -> Lab:
        found = open_labs()
        if not found:
            raise UsageError("no lab is open here; lab = hx.Lab() opens one")
        return found[-1]

    def _run(self, run: str | None) -> Run:
        """The named run, or else the latest active one."""
        lab = self._lab()
        if run is None:
            rows, live = lab.runs(), {follower.run_id for follower in followers}
            going = [row.id for row in rows if row.status in GOING_ON and row.led]
            going = going or [row.id for row in rows if row.id in live]  # a live run rests between edits
            going = going or list(connection_of(lab).held.unfinished())  # a change wakes a run that has ended
            if not going:
                raise UsageError("no run is active; lab.live() or lab.start(dag) starts one")
            run = going[-1]
        return lab.open_run(run)


# -- %%node


def _options(line: str, names: Mapping[str, Any]) -> dict[str, Any]:
    """Parse a magic's line as the keyword arguments of a call, with the notebook's own names."""
    call = ast.parse(f"f({line})", mode="eval").body
    if not isinstance(call, ast.Call) or call.args or any(word.arg is None for word in call.keywords):
        raise SyntaxError('options are written as in a call: %%node retries=2, requires={"gpu"}')
    return {str(word.arg): _value(_bare(word), names) for word in call.keywords}


def _bare(word: ast.keyword) -> ast.expr:
    """The value of an option; `retries={n}` is n, as for IPython's own magics, where no set is wanted."""
    match word.value:
        case ast.Set(elts=[ast.Name() as name]) if word.arg not in ("requires", "deps"):
            return name
    return word.value


def _value(expression: ast.expr, names: Mapping[str, Any]) -> Any:
    return eval(compile(ast.Expression(expression), "%%node", "eval"), dict(names))


def _last_function(cell: str) -> str:
    found = [s.name for s in ast.parse(cell).body if isinstance(s, ast.FunctionDef | ast.AsyncFunctionDef)]
    if not found:
        raise HexdagError("the cell defines no function")
    return found[-1]


# -- %lab


def _status(lab: Lab) -> Iterator[str]:
    rows = lab.runs()
    for row in rows[-10:]:
        waits = f", {row.open} open" if row.open else ""
        # `done` also counts the nodes that have failed or never ran.
        done = "" if row.status in ("FAILED", "CANCELLED") else f"{row.done}/{row.nodes}  "
        yield f"{row.id:12} v{row.version}  {done}{marked(row.status, row.dry_run)}{waits}"
    if not rows:
        yield "no runs yet; lab.start(dag) starts one"
    waiting = [str(p.id) for p in lab.inbox()]
    if waiting:
        yield f"wait for a decision: {', '.join(waiting)}  (%lab inbox shows them)"


def _show_inbox(lab: Lab) -> None:
    from hexdag_lab.views.render import terminal

    waiting, console = lab.inbox(), terminal.SafeConsole()
    for proposal in waiting:
        if isinstance(proposal, QuestionHandle):
            console.print(terminal.question(proposal.run_state, proposal.id, time.time(), lab.owner.id))
            continue
        if in_kernel():
            display(proposal)  # its card, which follows the vote
            continue
        state = lab.open_run(run_of(proposal.id)).view.state
        terminal.print_card(console, state, state.proposals[proposal.id], lab.owner.id)
        print(f'lab.vote("{proposal.id}", lab.owner, "approve" | "reject" | "abstain" | "request_changes", "why")')
    if not waiting:
        print("nothing is waiting for a decision")


def _why(lab: Lab, name: str) -> Iterator[str]:
    going = [row.id for row in lab.runs() if row.status in GOING_ON] or [row.id for row in lab.runs()]
    runs = [run for run in map(lab.open_run, reversed(going)) if name in run.nodes]
    if not runs:
        raise UsageError(f"no run of the lab has a node {name!r}")
    seen = runs[0].nodes[name]
    yield f"{runs[0].id}: {name} is {seen.state}" + (f": {seen.why}" if seen.why else "")
    yield from runs[0].story(name)


# -- %%propose

_LAST = "_hexdag_change"
_OPTION = r"""--(?:by?|r(?:un?)?|a(?:sk?)?|title)[\s=]+(?:"[^"]*"|'[^']*'|[^\s"']+)|--y(?:es?)?"""
#: Options stand before or after the reason, which is taken as it is. An unknown option at the start is an error.
_OPTIONS_AND_REASON = re.compile(
    rf"(?P<before>(?:(?:{_OPTION}|--[\w-]+)(?:\s+|$))*)(?P<reason>.*?)(?P<after>(?:\s+(?:{_OPTION}))*)", re.DOTALL
)


def _proposal_of(line: str) -> Any:
    """Parse the first line of `%%propose` into its options and its reason."""
    parser = _Words(prog="%%propose", add_help=False)
    parser.add_argument("--by", default=None)
    parser.add_argument("--run", default=None)
    parser.add_argument("--ask", default=None)
    parser.add_argument("--title", default="")
    parser.add_argument("--yes", action="store_true")
    parts = _OPTIONS_AND_REASON.fullmatch(line.strip())
    assert parts is not None  # the reason matches any text
    asked = parser.parse_args(shlex.split(f"{parts['before']} {parts['after']}"))
    quoted = re.fullmatch(r""""([^"]*)"|'([^']*)'""", parts["reason"])
    asked.reason = (quoted[1] or quoted[2]) if quoted else parts["reason"]
    return asked


class _Words(argparse.ArgumentParser):
    def error(self, message: str) -> Any:
        usage = "%%propose [--by AGENT] [--run RUN] [--ask AGENT] [--title TEXT] [--yes] [REASON …]"
        raise UsageError(f"%%propose: {message}; {usage}")


def _keeping_last(cell: str) -> str:
    """The cell, with its last expression stored under a name, so that it is not displayed twice."""
    if (tree := tree_or_none(cell)) is None:
        return cell  # IPython shows the position of the error
    if tree.body and isinstance(tree.body[-1], ast.Expr):
        last = tree.body[-1]
        tree.body[-1] = ast.copy_location(ast.Assign([ast.Name(_LAST, ast.Store())], last.value), last)
    return ast.unparse(ast.fix_missing_locations(tree))


_CODE = re.compile(r"\w\(|^\s*([\w.]+\s*=|[%!])", re.MULTILINE)  #: found in code with an error, not in sentences


def _in_words(cell: str) -> bool:
    """Whether a cell is no Python, nor meant to be."""
    return tree_or_none(cell) is None and _CODE.search(cell) is None


def _who_suggests(lab: Lab, wanted: str | None) -> LLMAgent:
    """The agent of that name, or the lab's first one with a language model."""
    able = {agent.id: agent for agent in lab.agents.values() if isinstance(agent, LLMAgent)}
    if not able:
        add = f'lab.add_agent(hx.LLMAgent("scout", model="{EXAMPLE}", votes=False))'
        instead = "or write the change in Python: change.add_node(extra)"
        raise UsageError(
            f"%%propose: a plain-language request needs an LLM agent, and the lab has none. {add}, {instead}"
        )
    if wanted is not None and wanted not in able:
        raise UsageError(
            f"%%propose: {wanted!r} is not an agent with a language model in this lab; --ask {' | '.join(able)}"
        )
    return able[wanted] if wanted is not None else next(iter(able.values()))


def _done_beside[T](work: Coroutine[Any, Any, T]) -> T:
    """The result of a coroutine that runs beside the cell; if the cell is interrupted, it is cancelled."""
    beside = LoopThread("hexdag-suggests")
    beside.start()
    try:
        return beside.run(work)
    finally:
        beside.stop()


def _asked(run: Run, change: Changeset, by: str | None, at_once: bool) -> Any:
    """The change as a picture, against the graph as it is now, and the question."""
    head = run.dag
    fits = change.rebase(head)
    if isinstance(fits, Conflict):
        raise UsageError(f"%%propose: the graph has changed since, and the change no longer applies: {fits}")
    if fits.target is not None:
        display(diff(head, fits.target))
    if at_once:
        return run.propose(change, by=by)
    _show_diff(run, fits)
    how = f"run {run.id}: nothing has been proposed yet"
    if not in_kernel():
        print(f"{how}; {CHANGE} has it: lab.open_run({run.id!r}).propose({CHANGE})")
        return None
    from .propose_buttons import AskWidget

    return AskWidget(how, lambda: run.propose(change, by=by))


def _show_diff(run: Run, change: Changeset) -> None:
    """Show the whole diff of a change that is not proposed yet: the owner's proposal may be applied without a vote."""
    state = run.view.state
    proposal = Proposal(id=f"{run.id}/proposed", by=state.owner, changeset=change, base=state.version)
    found, note = shown(proposal_diff(state, proposal)), objective_note(state, proposal)
    warnings = (*found.unseen, *([note.text] if note is not None and note.warns else []))
    page = listing(found.lines, warnings)
    display({"text/plain": "\n".join((*found.lines, *warnings)), "text/html": page}, raw=True)


def register(shell: Any) -> None:
    """Add them and the name `hx` to a notebook, and record its calls of language models from now on."""
    if has_judge():
        load_part("record_calls_of")(shell)
    if "hx" not in shell.user_ns:
        shell.push({"hx": sys.modules["hexdag_lab"]}, interactive=False)
    ask_magic.register(shell)
    magics = Magics(shell)
    shell.register_magic_function(magics.node, "cell", "node")
    shell.register_magic_function(magics.lab, "line", "lab")
    shell.register_magic_function(magics.propose, "cell", "propose")
