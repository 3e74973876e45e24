"""Shows below a notebook's cells what became of them in the run that follows it."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from functools import partial

from IPython.display import DisplayHandle, display

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.wording import spell_cost
from hexdag_lab.core.dag.code.source.literals import literal
from hexdag_lab.core.dag.code.source.text_nodes import own_params
from hexdag_lab.core.dag.node import SOURCE, NodeSpec
from hexdag_lab.core.machine.explain.dry_runs import USE_A_DRY_RUN
from hexdag_lab.core.machine.model_calls.estimates import one_pass
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.lab.kernel import in_kernel, run_variable
from hexdag_lab.lab.notebook.live_graph import LiveGraph, edit_status
from hexdag_lab.lab.proposal import ProposalHandle
from hexdag_lab.lab.results import listed
from hexdag_lab.runtime.publish.run_view import RunView

from .node_displays import NodeDisplays
from .proposal_outputs import display_until_decided


class LiveCells:
    """Shows the output of each node below its cell, and prints each remark of a sync once."""

    def __init__(self, graph: LiveGraph) -> None:
        self._graph, self._told = graph, set[str]()
        self._run = run_variable(graph.run_id)
        self._displays: NodeDisplays = NodeDisplays(graph)
        if isinstance(graph.screen, LiveCells):
            self._displays.take_over(graph.screen._displays)
        self._offered: set[tuple[str, bytes]] = set()  # reloads, by node and new code
        graph.on_sync, graph.on_cell, graph.on_stop = self._synced, self._displays.cell_ended, self._displays.stop

    def _synced(self) -> None:
        """After the graph has followed a cell, print the remarks that are new, and offer their buttons."""
        run = run_variable(self._graph.run_id)
        self._told |= {line.replace(f"{self._run}.", f"{run}.") for line in self._told}  # a new variable is no news
        self._run = run
        view = self._graph.view
        remarks, marks, held = list(dict.fromkeys(self._remarks(view))), self._marks(view), self._graph.sync.held
        new = [line for line in remarks if line not in self._told]
        if self._graph.sync.asked and self._graph.sync.problem in new and in_kernel():
            new.remove(self._graph.sync.problem)
            self._show_vote(self._graph.sync.asked)
        fresh = [line for line, nodes in marks.items() if line not in self._told and held.keys().isdisjoint(nodes)]
        if held:
            what = ", ".join(f"{name} ({why})" for name, why in held.items())
            fresh.append(f"changed, but not rerun automatically: {what}; {self._run}.run_stale() reruns it")
            if seconds := self._graph.sync.seconds:
                fresh[-1] += f", and {self._run}.follow(repeat={60 * (int(seconds) // 30 + 1)}) makes that automatic"
        if fresh and any(name in view.state.steps.actors for name in (*held, *view.outdated)):
            fresh.append(USE_A_DRY_RUN)
        replaceable = [line for line in fresh if line in marks and in_kernel()]
        for line in replaceable:
            self._show_outdated(line, marks[line])
        if printed := [line for line in (*new, *fresh) if line not in replaceable]:
            print(safe("\n".join(printed)))
        if fresh and in_kernel():
            self._offer(view, view.outdated, self._graph.run_stale, "Run again")
        self._offer_reloads(view)
        self._told = {*remarks, *marks}
        self._displays.synced()

    def _offer_reloads(self, view: RunView) -> None:
        """Say once for each edit of a function that the nodes which others have made of it keep the old code."""
        reloadable = self._graph.sync.reloadable
        by_function: dict[str, list[str]] = {}
        for name, code in sorted(reloadable.items()):
            if name in view.dag and (name, code.digest) not in self._offered:
                by_function.setdefault(code.name, []).append(name)
        self._offered = {(name, code.digest) for name, code in reloadable.items()}
        for function, names in by_function.items():
            fix = f"{self._run}.reload({function}, rerun=True) runs the new code"
            print(safe(f"the run still has the old {function} in {listed(names)}; {fix}"))
            if in_kernel():
                self._offer(
                    view, {*names, *view.dag.below(*names)}, partial(self._graph.reload, function), "Reload and run"
                )

    def _show_vote(self, proposal: str) -> None:
        """Say that an edit waits for a vote, and later how it was decided. A printed line could not be replaced."""
        feed = self._graph.feed

        def draw() -> dict[str, str]:
            state = feed.state
            return {"text/plain": safe(edit_status(state, state.proposals[proposal]))}

        display_until_decided(draw, [(feed, proposal)])

    def _show_outdated(self, line: str, nodes: list[str]) -> None:
        """Say that some nodes are outdated, until all of them have fresh results."""
        output = DisplayHandle()
        output.display({"text/plain": safe(line)}, raw=True)

        def are_fresh(state: RunState) -> bool:
            records = (state.nodes[name] for name in nodes if name in state.nodes)
            return all(record.state is NodeState.SUCCEEDED and not record.why_stale for record in records)

        def replace_line(future: Future[RunState]) -> None:
            if not future.cancelled() and future.exception() is None:  # else the lab was closed first
                output.update({"text/plain": safe(f"no longer outdated: {listed(nodes)}")}, raw=True)

        self._graph.feed.until(are_fresh).add_done_callback(replace_line)

    def _remarks(self, view: RunView) -> Iterator[str]:
        """A sentence for each way in which the notebook's cells and the run's graph differ."""
        sync, defined = self._graph.sync, self._graph.defined
        if sync.problem:
            yield sync.problem
        yield from sync.overridden
        yield from self._graph.modules.remarks()
        for name, param in sync.waiting.items():
            if not self._is_template(name):
                yield f"{name} waits: nothing fills its parameter {param!r}"
        for name in sync.undefined:
            # JupyterLab reports a cut cell as deleted, and says nothing when it is pasted.
            removal = f"it stays in the graph, and {self._run}.remove({name!r}) removes it"
            yield f"no cell defines {name}; {removal}. If you have only moved its cell, run that again"
        for name in sync.proposed:
            if name in view.dag and name not in self._displays.offers.nodes(view.state):
                cell = _as_cell(view.dag.nodes[name])
                yield f"{name} is in the run, and no cell defines it. To keep it here, copy this:\n{cell}"
        for text in sync.dropped:
            yield f"{text} changes nothing, because it returns a new node; assign the result, as in wired = {text}"
        for name in sync.rewritten:
            node = defined[name].spec.code.name if name in defined else name
            if name in self._graph.questions:
                yield f"{name} answers an approved question, not the one in its cell; edit that cell to ask it again"
            elif name in view.dag:
                yield (
                    f"{name} uses the approved version, not the one in its cell: "
                    f"print({self._run}.source({name!r})) shows it, {self._run}.reload({node}) switches to the cell"
                )
                if not self._displays.shows_offer(name):
                    yield from (str(one.data["text/plain"]) for one in self._displays.offers.of(view.state, name))
            else:
                call = f"{self._run}.propose({self._run}.dag.add_node({name}))"
                yield f"{name} was removed from the graph; {call} brings it back"

    def _is_template(self, name: str) -> bool:
        """Whether a node only serves to make others, as with `sweep`."""
        defined = self._graph.defined
        others = (one.spec for other, one in defined.items() if other not in self._graph.sync.waiting)
        return name in defined and any(spec.fn is defined[name].spec.fn for spec in others)

    def _marks(self, view: RunView) -> dict[str, list[str]]:
        """Return a line for each cause of outdated results, with its nodes. It waits until their cells have run."""
        by_cause, marks = dict[str, list[str]](), {}
        for name, why in sorted(view.stale.items()):
            if name in self._graph.defined or view.state.discussion.goal:  # a planned node has no cell
                by_cause.setdefault(why, []).append(name)
        for why, names in by_cause.items():
            old = sorted({*names, *view.dag.below(*names)}, key=lambda name: (view.dag.level(name), name))
            them = "it" if len(old) == 1 else "them"
            marks[f"outdated: {listed(old)} ({why}); {self._run}.run_stale() runs {them} again"] = old
        return marks

    def _offer(self, view: RunView, nodes: Iterable[str], propose: Callable[[], ProposalHandle], label: str) -> None:
        """Show a button that runs the outdated nodes again."""
        from .propose_buttons import AskWidget

        old = sorted(nodes)
        what = f"{listed(old)}: {sum(view.state.nodes[name].seconds for name in old):.0f} s of work"
        calls = one_pass(view.state.nodes, old)
        if calls.cost:
            what += f", whose calls have cost {spell_cost(calls.cost, is_estimate=calls.estimated > 0)}"
        kept = "the results stay as they are, marked as outdated"
        display(AskWidget(what, propose, label, "Keep results", kept))


def _as_cell(spec: NodeSpec) -> str:
    """Return the text of a node that was proposed as text, with its decorator."""
    text, params = str(spec.params[SOURCE]), own_params(spec)
    options = [f"name={literal(spec.name)}"] * (spec.code.name != spec.name) + [f"params={literal(params)}"] * bool(
        params
    )
    decorator = f"@hx.node({', '.join(options)})" if options else "@hx.node"
    head = rf"^(?:@.*\n)*(?:async )?def {re.escape(spec.code.name)}\("
    return re.sub(head, lambda found: f"{decorator}\n{found[0]}", text, count=1, flags=re.MULTILINE).rstrip()
