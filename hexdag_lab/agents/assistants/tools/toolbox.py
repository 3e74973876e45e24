"""The tools of an external agent, as plain functions that return JSON-able dicts.

If the lab refuses a request, or it does not fit the schema, the result is `{"accepted": false, "problems": [...]}`.
Each problem is a sentence, so that the agent can correct the request and retry. Other errors are raised. Text from
others is marked as untrusted, as in the lab's own prompts. No tool runs code or reads a file.

These functions return whole answers. Agents reach them through `tools.call`, which checks arguments and makes pages.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import count, pairwise
from math import isfinite
from typing import Annotated, Any

from pydantic import Field, ValidationError

from hexdag_lab.agents.prompts.context import (
    TOKENS,
    brief,
    case_so_far_text,
    framed,
    framed_lines,
    neighbourhood,
    operation_doc,
    proposal_text,
    unread_text,
)
from hexdag_lab.agents.prompts.forms import ADD, BallotAnswer, change_form, change_of
from hexdag_lab.agents.prompts.run_inputs import DescribedInputs
from hexdag_lab.agents.prompts.task_operations import task_operations
from hexdag_lab.core.base.errors import DagError, HexdagError, Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.limits import MOST_CALLS, RateLimit
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.catalog import Operation
from hexdag_lab.core.dag.changeset import Changeset, Handling
from hexdag_lab.core.dag.code.display.hidden import HIDDEN
from hexdag_lab.core.machine.explain.answers import proposed_answer
from hexdag_lab.core.machine.explain.diffs import versions_diff
from hexdag_lab.core.machine.proposals.electorate import may_vote
from hexdag_lab.core.machine.proposals.tool_voters import visible_to
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import terms_of
from hexdag_lab.core.proposals.proposal import ProposalState, made_by, run_of
from hexdag_lab.core.proposals.tool_call import unread_call
from hexdag_lab.core.runs.metrics import objective_of
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.core.votes.ballot import Ballot
from hexdag_lab.lab import Lab, ProposalHandle, Run
from hexdag_lab.lab.agents.invitation import Guest, shared_catalog
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.question import QuestionHandle
from hexdag_lab.lab.run_index import GOING_ON
from hexdag_lab.lab.source_change import TextEditor, stored_functions
from hexdag_lab.lab.study.study import Study
from hexdag_lab.runtime.agents.prompts import change_prompts, find_prompts
from hexdag_lab.runtime.agents.stored_catalog import catalog_for
from hexdag_lab.runtime.publish.call_context import unread_messages, why_call_is_unreadable
from hexdag_lab.runtime.publish.case_so_far import case_so_far
from hexdag_lab.runtime.publish.results_shown import Receipt
from hexdag_lab.runtime.publish.run_view import read_input
from hexdag_lab.worker.question_node import question as ask_node

from .assistant_view import AssistantView
from .case_text import bad_cases_text, prompts_text, tested_text
from .fixes import FIXES, problem_of, why_of, with_fix
from .node_text import NodePart, metrics_text, node_text
from .outcome import OutcomeText, outcome_of, receipt_of, rivals_of, thread_text
from .pages import WHOLE, compact, size_of
from .proposed_answer_text import proposed_answer_text, proposed_figures
from .source_text import experiment_text, source_text
from .studies import hidden_code, hidden_nodes, study_for

VIA = "mcp"
SHORT = 200  #: characters of a line in a story
MOST_FIGURES = 4  #: in one answer
WAIT = 45.0  #: seconds for an outcome; most clients give a tool a minute
_FUNCTION = re.compile(r"^(?:async +)?def +(\w+)", re.MULTILINE)
STEPS = (
    {"do": "add OPERATION", "name": "new1", "after": ["NODE"], "params": {}},
    {"do": "remove_node", "name": "NODE"},
    {"do": "add_edge", "up": "NODE", "down": "new1"},
    {"do": "remove_edge", "up": "NODE", "down": "NODE"},
)
ChoiceWord = Annotated[str, Field(json_schema_extra={"enum": ["approve", "reject", "abstain", "request_changes"]})]


class Toolbox:
    """The tools of one agent in one lab. `lab` may also be a client.

    guest   of an agent that was invited; None: a program has added it
    rows    whether it may see the data in results, and not only their types and sizes
    study   the id of the study that its tools mean by default; without one, they look for the agent's open study
    """

    def __init__(
        self, lab: Lab, agent: str, guest: Guest | None = None, rows: bool = False, *, study: str = ""
    ) -> None:
        self.lab, self.agent, self._with_rows, self._study = lab, agent, rows, study
        self._guest, self._calls = guest, RateLimit(MOST_CALLS)
        self._told: dict[str, OutcomeText] = {}  # its proposals whose end has not been reported to it yet
        self._requests: dict[str, tuple[Ballot, ...]] = {}  # the requests for changes that it has read
        self._read: dict[tuple[str, str], int] = {}  # by run and node, the version whose code it has read last
        self.notes_read: dict[str, int] = {}  # by study
        self.requests_read: dict[str, int] = {}  # by study, how many of its requests for changes it has read

    def enter(self, *, counted: bool = True) -> None:
        """To be called before each use of a tool. Raises `Refused` for too many, and what `Guest.admit` does."""
        if self._guest is not None:
            self._guest.admit()
        if counted and (wait := self._calls.admit(time.monotonic())):
            text = f"{self.agent} has made {MOST_CALLS} calls within a minute"
            fix = f"wait {wait} s; `outcome` waits for a decision in one call"
            raise Refused(text, rule="too-many-calls", fix=fix)

    @property
    def sees_rows(self) -> bool:
        """Whether it may see data. A new invitation without rows counts at once, also for a server that is running."""
        return self._with_rows and (self._guest is None or self._guest.rows)

    def _seen(self, run: Run) -> AssistantView:
        if not (hidden := hidden_nodes(self.lab, self.agent, run)):
            return AssistantView(run, rows=self.sees_rows)
        return AssistantView(
            run, rows=self.sees_rows, hidden=hidden, hidden_code=hidden_code(self.lab, self.agent, run)
        )

    def study_of(self, run: str = "", study: str = "") -> Study:
        """Return the study that the arguments of a tool mean. Raises `Refused`."""
        return study_for(self.lab, self.agent, run=run, study=study or ("" if run else self._study))

    def study_facts(self, proposal: str) -> dict[str, str]:
        """Return the `terms` of a proposal that opens a study, or the `evidence` of one that a study has made."""
        run = self._run_of(proposal)
        found = run.view.proposals[proposal]
        if found.terms is not None:
            goal = [f"Goal: {found.terms.goal}"] if found.terms.goal else []
            return {"terms": "\n".join([*goal, *found.terms.lines(reader="agent")])}
        if (evidence := found.evidence) is None:
            return {}
        if terms_of(run.state, evidence.study).holdout_node in self._seen(run).hidden:  # by a later study
            unseen: dict[str, Any] = dict.fromkeys(("holdout_before", "holdout_after", "interval"))
            evidence = replace(evidence, **unseen, verdict="unchecked", why=f"The holdout is {HIDDEN}.")
        lines = evidence.lines(steps=False, reader="agent")
        steps = " -> ".join(["baseline", *(step.experiment for step in evidence.steps)])
        return {"evidence": framed_lines("\n".join([*lines, steps]), "the study", WHOLE)}

    def _join(self, run: Run) -> None:
        if self._guest is not None:
            self._guest.join(run.id)

    def news(self, tokens: int = WHOLE) -> list[str]:
        """News of its proposals since the last call. What exceeds `tokens` is only announced, or waits."""
        found = []
        for id_, before in list(self._told.items()):
            now, _ = self._outcome(id_)
            if (now.decided, now.done, now.requests) != (before.decided, before.done, before.requests):
                texts = (now.text, f"{id_} has news: call `outcome`")
                if (text := next((text for text in texts if size_of(text) < tokens), None)) is None:
                    continue
                found.append(text)
                tokens -= size_of(text) + 1
                if text == now.text:
                    self._requests[id_] = now.requests
            self._heard(id_, now)
        return found

    def _outcome(self, proposal: str) -> tuple[OutcomeText, Receipt | None]:
        """What became of a proposal, and its receipt unless that would reveal a hidden score."""
        seen = self._seen(self._run_of(proposal))
        view = seen.view.seen_by(self.agent)
        state = view.state
        if proposal not in state.proposals:
            raise _unknown(proposal)
        now = outcome_of(state, state.proposals[proposal], self.agent)
        receipt = receipt_of(now, view, state.proposals[proposal])
        objectives = (objective_of(version.dag) for version in state.versions)
        if receipt and seen.hidden and any(one and one.nodes & seen.hidden for one in objectives):
            receipt = None
        return now._replace(text=f"{now.text}; {receipt.change}") if receipt else now, receipt

    def _heard(self, proposal: str, now: OutcomeText) -> None:
        if now.done:
            self._told.pop(proposal, None)
        else:
            self._told[proposal] = now

    def runs(self) -> dict[str, Any]:
        """The runs of the lab, the latest last: id, status, version, how many nodes are done, open proposals."""
        words = ("id", "status", "version", "done", "nodes", "open", "dry_run", "cases")
        rows = (row._asdict() for row in self.lab.runs())
        return {"runs": [{word: row[word] for word in words if word in row} for row in rows], "you": self.agent}

    def get_dag(self, run: str = "", focus: str = "", depth: int = 2) -> dict[str, Any]:
        """A run's graph; with `focus`, the nodes within `depth` steps of that node."""
        found = self._run(run)
        seen = self._seen(found)
        state = seen.state
        if focus:
            found.node(focus)  # raises if there is none
        text = neighbourhood(state, focus, depth, WHOLE) if focus else brief(state, tokens=WHOLE)
        return {"run": state.run, "version": state.version, "text": text} | seen.goal()

    def source(self, node: str = "", run: str = "", experiment: str = "", study: str = "") -> dict[str, Any]:
        """The code of a node, a helper or all nodes, with what it uses; in the run, or in an `experiment`."""
        if experiment or study or self._study:
            within, shipping = self.study_of(run, study), connection_of(self.lab).shipping
            tried = within.experiment(experiment or "best")
            return {"experiment": tried.id, "text": experiment_text(within, tried, node, shipping)}
        found = self._run(run)
        state = found.state
        offered = connection_of(self.lab).names.of(found.id)
        text = source_text(found, node, offered, hidden_code(self.lab, self.agent, found, offered), rows=self.sees_rows)
        self._read |= {(found.id, name): state.version for name in ([node] if node else state.dag)}
        return {"run": found.id, "version": state.version, "text": text}

    def diff(self, old: int, new: int, run: str = "") -> dict[str, Any]:
        """What differs between two versions of a run: nodes, edges, and the diff of code and parameters."""
        seen = self._seen(self._run(run))
        view = seen.view
        found = view.diff(old, new)
        parts = ("added", "removed", "changed", "edges_added", "edges_removed")
        names = {part: [list(x) if isinstance(x, tuple) else x for x in getattr(found, part)] for part in parts}
        earlier = stored_functions(connection_of(self.lab).shipping)
        text = versions_diff(view.state, old, new, values=seen.values, earlier=earlier, hidden=seen.hidden_code).text
        return {**names, "text": framed_lines(text, "diff", WHOLE)}

    def why(self, node: str, run: str = "") -> dict[str, Any]:
        """A node's state, why it is not progressing (null while it is), and its history."""
        found = self._seen(self._run(run))
        seen = found.view.node(node)
        story = [framed(line, f"story of {node}", SHORT) for line in found.story(node)]
        why = found.why(node) if seen.why else None
        return {"node": node, "state": str(seen.state), "why": why, "attempt": seen.attempt, "story": story}

    def node(
        self, node: str, parts: list[NodePart] | None = None, run: str = "", tokens: int = TOKENS
    ) -> dict[str, Any]:
        """A node's state, error, inputs, result, figures and metrics, in short; or the given `parts` in full."""
        found = self._run(run)
        if parts and "source" in parts:
            self._read[found.id, node] = found.state.version
        seen = self._seen(found)
        text = node_text(seen, node, parts or (), tokens * 3 // 4)  # JSON takes the rest
        answer = {"run": found.id, "node": node, "state": str(found.view.node(node).state), "text": text}
        if parts and "result" not in parts:
            return answer
        read = connection_of(self.lab).client.reader(found.id)
        if parts and (whole := seen.whole_text(node, read)) not in text:
            answer["whole_result"] = framed_lines(whole, f"result of {node}", WHOLE)
        figures = seen.figures(node, read)
        return answer | first_images(figures) if figures else answer

    def metrics(self, run: str = "") -> dict[str, Any]:
        """The metrics, by node."""
        found = self._run(run)
        return {"run": found.id, "text": metrics_text(self._seen(found).metrics(), WHOLE) or "there are none yet"}

    def versions(self, run: str = "") -> dict[str, Any]:
        """The versions of a run's graph, the latest last: who made them, why, and by which proposal."""
        found = self._run(run)
        proposals = found.feed.state.proposals
        told = []
        for version in found.versions:
            proposal = version.proposal or ""
            by = made_by(version.by, proposals.get(proposal))
            quotes_data = proposal in proposals and proposals[proposal].is_answer and not self.sees_rows
            reason = framed("" if quotes_data else version.reason, by, SHORT)
            told.append({"version": version.number, "by": by, "reason": reason, "proposal": proposal})
        return {"run": found.id, "latest": len(told), "versions": told}

    def compare(self, a: int | str, b: int | str = "", run: str = "") -> dict[str, Any]:
        """The differences in graph, parameters, metrics and results.

        `a` and `b` are two versions (numbers) or two nodes (names). With only `a`, the id of another run, this run is
        compared with that one."""
        found = self._run(run)
        other = (self._run(str(a)),) if b == "" else (_number(a), _number(b))
        hidden = frozenset[str]().union(*(self._seen(one).hidden for one in (found, *other) if isinstance(one, Run)))
        text = AssistantView(found, rows=self.sees_rows, hidden=hidden).compare(*other)
        return {"run": found.id, "text": framed_lines(text, "comparison", WHOLE)}

    def outcome(self, proposal: str, seconds: float = WAIT) -> dict[str, Any]:
        """Wait for a proposal's vote and for the nodes that it starts, or for a request for changes.

        Returns the votes with their reasons, how the nodes ended, and the objective before and after."""
        done = self.done(proposal)
        with suppress(TimeoutError):
            done.result(seconds)
        done.cancel()
        now, receipt = self._outcome(proposal)
        self._heard(proposal, now)
        self._requests[proposal] = now.requests
        answer: dict[str, Any] = {"proposal": proposal, "decided": now.decided, "done": now.done, "text": now.text}
        answer |= self.study_facts(proposal)
        if receipt is not None:
            before, after = (_rounded(value) for value in (receipt.before, receipt.after))
            answer["objective"] = {"metric": receipt.metric, "before": before, "after": after}
        if now.requests and "evidence" in answer:
            answer["next"] = "call `study`: if it is open again, meet its `requests` by experiments"
        elif now.requests or (now.done and not now.decided):
            answer["next"] = f"its author revises it by proposing with in_reply_to={proposal!r}, or calls `withdraw`"
        elif not now.done:
            answer["next"] = "call `outcome` again, or do other work: later answers include its `news`"
        return answer

    def done(self, proposal: str) -> Future[Any]:
        """A future that ends when nothing more will happen to a proposal automatically, or changes are requested."""
        self._outcome(proposal)  # raises if there is none
        read = set(self._requests.get(proposal, ()))

        def has_news(state: RunState) -> bool:
            now = outcome_of(state, state.proposals[proposal], self.agent)
            return now.done or not read.issuperset(now.requests)

        found: Future[Any] = connection_of(self.lab).feed(run_of(proposal)).until(has_news)
        return found

    def inbox(self) -> dict[str, Any]:
        """Open proposals of all runs: the change as the lab computes it, the checks, and who is still needed. And the
        questions of nodes, which `answer` answers. `proposal` shows a long diff in full."""
        waiting = self.lab.inbox()
        found = [self._listed(handle.id) for handle in waiting if handle.kind != "question"]
        asking = [(h, self.lab.open_run(run_of(h.id))) for h in waiting if isinstance(h, QuestionHandle)]
        return {"proposals": found, "questions": [_asked(handle, self._seen(run)) for handle, run in asking]}

    def proposal(self, proposal: str) -> dict[str, Any]:
        """One proposal, open or decided, with its whole diff and its votes."""
        return {**self._shown(proposal, WHOLE), "outcome": self._outcome(proposal)[0].text}

    def propose(
        self, reason: str, steps: list[dict[str, Any]], run: str = "", in_reply_to: str = "", title: str = ""
    ) -> dict[str, Any]:
        """Propose to add nodes of the catalog, remove nodes, or change edges. `catalogue` has the form of the steps."""

        def make(target: Run) -> ProposalHandle:
            operations = self._operations(target)
            inputs = DescribedInputs(target.state.inputs, partial(read_input, target.view))
            form = change_form(operations, sorted(target.dag.nodes), inputs=list(inputs))
            answer = form.model_validate({"reason": "", "steps": steps})
            change = change_of(answer, target.dag, operations, inputs=inputs)
            if isinstance(change, list):
                raise DagError("; ".join(change))
            handling = {**change.handling, **dict.fromkeys(change.removed, Handling("restart", "keep"))}
            change = replace(change, handling=FrozenDict(handling))
            return target.propose(change, by=self.agent, reason=reason, in_reply_to=in_reply_to, title=title)

        try:
            return self._submit(run, make)
        except ValidationError as error:
            found = error.errors(include_url=False)
            return problems(*(f"{sentence(one)}; `catalogue` has the form of the steps" for one in found))

    def propose_code(
        self,
        node: str,
        source: str,
        reason: str,
        after: list[str] | None = None,
        params: dict[str, Any] | None = None,
        run: str = "",
        in_reply_to: str = "",
        base: int | None = None,
        title: str = "",
    ) -> dict[str, Any]:
        """Propose code for a node or a new node: Python text that defines the function `node`, without decorators.

        It can use the names that `source` shows, and add helpers under new names. A parameter named like a node gets
        its result. `params`: values for the others; `after`: further nodes that a new node waits for;
        `base`: the version that `source` gave."""

        def make(target: Run) -> ProposalHandle:
            read = self._base(target, base, {node: source})
            return target.rewrite(
                node,
                source,
                self.agent,
                reason,
                after=after or (),
                params=params,
                in_reply_to=in_reply_to,
                title=title,
                base=read,
            )

        return self._submit(run, make)

    def edit(
        self,
        reason: str,
        code: dict[str, str] | None = None,
        params: dict[str, dict[str, Any]] | None = None,
        remove: list[str] | None = None,
        run: str = "",
        in_reply_to: str = "",
        base: int | None = None,
        prompts: dict[str, str] | None = None,
        title: str = "",
    ) -> dict[str, Any]:
        """Propose to change, add and remove several nodes at once, also finished ones.

        `code` (text by node) and `base` are as for `propose_code`; `params`: values by node and parameter;
        `prompts`: new texts, by their names in `bad_cases`."""
        if prompts and (code or params or remove):
            return problems("prompts cannot be combined with code, params or remove; propose one after the other")

        def make(target: Run) -> ProposalHandle:
            if prompts:
                view, shipping = target.view, connection_of(self.lab).shipping
                change = change_prompts(view, shipping, find_prompts(view, list(view.dag)), prompts)
                return target.propose(change, by=self.agent, reason=reason, in_reply_to=in_reply_to, title=title)
            return target.edit(
                code=code,
                params=params,
                remove=remove or (),
                by=self.agent,
                reason=reason,
                in_reply_to=in_reply_to,
                title=title,
                base=self._base(target, base, code or {}, [*(params or ()), *(remove or ())]),
            )

        return self._submit(run, make)

    def _base(self, run: Run, base: int | None, code: Mapping[str, str], others: Iterable[str] = ()) -> int | None:
        """The version in which it has read one of these nodes, if somebody else has changed that node since."""
        versions = run.versions
        if base is not None and not 1 <= base <= len(versions):
            raise Refused(f"there is no version {base}", rule="arguments", fix="`source` gives the value for base=")
        defined = [name for text in code.values() for name in _FUNCTION.findall(text)]  # these nodes change, too
        for node in (*code, *defined, *others):
            read = base or self._read.get((run.id, node), len(versions))
            for old, new in pairwise(versions[read - 1 :]):
                if new.by != self.agent and old.dag.nodes.get(node) != new.dag.nodes.get(node):
                    return read
        return None

    def set_params(
        self, node: str, params: dict[str, Any], reason: str, run: str = "", in_reply_to: str = "", title: str = ""
    ) -> dict[str, Any]:
        """Propose new parameter values for a node, which then reruns with its dependents."""

        def make(target: Run) -> ProposalHandle:
            editor = TextEditor(target.state, connection_of(self.lab).shipping, {}, by_owner=False)
            values = editor.values(node, params)
            return target.set_params(node, values, by=self.agent, reason=reason, in_reply_to=in_reply_to, title=title)

        return self._submit(run, make)

    def bad_cases(self, run: str = "") -> dict[str, Any]:
        """A queue's bad cases, and its prompts."""
        target = self._run(run)
        if not self.sees_rows:
            return {
                "run": target.id,
                "text": "cases are data; to read them, ask the owner to invite you with rows=True",
            }
        view = target.view.seen_by(self.agent)
        parts = [*bad_cases_text(view, list(view.dag)), *prompts_text(find_prompts(view, list(view.dag)))]
        return {"run": target.id, "text": "\n\n".join(parts) or "only a queue has cases"}

    def retry(
        self, reason: str, node: str = "", run: str = "", in_reply_to: str = "", title: str = ""
    ) -> dict[str, Any]:
        """Propose to retry a failed or cancelled node; default: all of them."""
        return self._submit(
            run, lambda target: target.retry(node or None, self.agent, reason, in_reply_to=in_reply_to, title=title)
        )

    def rerun(
        self,
        node: str,
        reason: str,
        run: str = "",
        in_reply_to: str = "",
        items: list[int | str] | None = None,
        actions: bool = False,
        title: str = "",
    ) -> dict[str, Any]:
        """Propose to rerun a node, or some `items`, and the nodes below. To repeat its `actions` needs a person."""

        def make(target: Run) -> ProposalHandle:
            return target.rerun(
                node, self.agent, reason, items=items, actions=actions, in_reply_to=in_reply_to, title=title
            )

        return self._submit(run, make)

    def revert(self, to: int, reason: str, run: str = "", in_reply_to: str = "", title: str = "") -> dict[str, Any]:
        """Propose to go back to a version, with the results that it had: see `versions`."""
        return self._submit(
            run, lambda target: target.revert(to, self.agent, reason, in_reply_to=in_reply_to, title=title)
        )

    def ask(
        self,
        question: str,
        reason: str,
        options: list[str] | None = None,
        to: list[str] | None = None,
        run: str = "",
        in_reply_to: str = "",
        title: str = "",
    ) -> dict[str, Any]:
        """Ask the people of a run: a new node whose result is the answer. It is proposed like any other node.

        `to`: who should answer; default: any person. `node` shows the answer as its result."""

        def make(target: Run) -> ProposalHandle:
            people = [name for name, seat in target.agents.items() if seat.human]
            name = next(name for number in count(1) if (name := f"question_{number}") not in target.dag)
            asked = ask_node(name, question, options, to=to or people)
            change = Changeset.on(target.dag).add_node(asked)
            return target.propose(change, by=self.agent, reason=reason, in_reply_to=in_reply_to, title=title)

        return self._submit(run, make)

    def _submit(self, run: str, make: Callable[[Run], ProposalHandle | list[str]]) -> dict[str, Any]:
        """Create a proposal, and return its state or the problems with it."""
        target = self._run(run)
        try:
            self._join(target)
            made = make(target)
        except (Refused, DagError) as error:
            return problems(problem_of(error))
        if isinstance(made, list):  # the cases of a queue are retried without a proposal
            return {"accepted": True, "text": f"retried {counted(len(made), 'failed case')}, on the newest version"}
        if made.state is ProposalState.REJECTED and (failed := [check for check in made.checks if not check.ok]):
            return {**problems(*(with_fix(one.message, one.rule, one.fix) for one in failed)), "proposal": made.id}
        if made.state is ProposalState.CONFLICTED:
            text = f"{made.why}; read the current code with `source`, and propose again"
            return {**problems(text), "proposal": made.id}
        now, _ = self._outcome(made.id)
        self._heard(made.id, now)
        return {"accepted": True, **self._state(made.id), "text": now.text}

    def withdraw(self, proposal: str) -> dict[str, Any]:
        """Withdraw one of your open proposals."""
        try:
            self._outcome(proposal)  # raises if there is none
            self.lab.proposal(proposal).withdraw(self.agent)
        except Refused as error:
            return problems(problem_of(error))
        self._told.pop(proposal, None)
        return {"accepted": True, "proposal": proposal, "state": str(ProposalState.WITHDRAWN)}

    def vote(self, proposal: str, choice: ChoiceWord, reason: str, seen: str) -> dict[str, Any]:
        """Vote on a proposal. `seen`: as `inbox` gave it, so that a ballot does not count for a later revision."""
        try:
            decision = BallotAnswer.model_validate({"decision": choice, "reason": ""}).decision
        except ValidationError as error:
            return problems(f"choice: {error.errors()[0]['msg']}")
        try:
            self._join(self._run_of(proposal))
            if decision == "approve" and self._is_unreadable_call(proposal):
                raise unread_call(proposal, self.agent)
            self.lab.vote(proposal, self.agent, decision, reason, VIA, seen=seen)
        except Refused as error:
            return problems(problem_of(error))
        return {"accepted": True, **self._state(proposal)}

    def answer(
        self, question: str, value: str | int | float | bool | list[Any] | dict[str, Any] | None, seen: int = 0
    ) -> dict[str, Any]:
        """Answer a node's question with one of its options, free text, or a value that fits its form, a JSON schema.

        `seen`: as `inbox` gave it."""
        try:
            self._join(self.lab.open_run(run_of(question)))
            self.lab.answer(question, self.agent, value, VIA, seen)
        except Refused as error:
            return problems(problem_of(error))
        return {"accepted": True, "question": question, "state": self.lab.question(question).state}

    def catalogue(self) -> dict[str, Any]:
        """The operations that `propose` builds new nodes from, with their parameters, and the form of its steps."""
        run = self._latest_run()
        listed = [
            {
                "name": one.name,
                "do": f"{ADD}{one.name}",
                "doc": operation_doc(one),
                "params": compact(one.model.model_json_schema()),
                "risk": one.risk,
                "cost": float(one.spec.cost),
                "needs": sorted(one.spec.requires),
            }
            for one in self._operations(run)
        ]
        if run is None or not run.state.inputs:
            return {"operations": listed, "steps": list(STEPS)}
        inputs = {"names": sorted(run.state.inputs), "use": 'a task gets those that its "after" names'}
        return {"operations": listed, "steps": list(STEPS), "inputs": inputs}

    def change_schema(self) -> dict[str, Any] | None:
        """The JSON schema of a change of the latest run; None without an active run."""
        run = self._latest_run()
        if run is None:
            return None
        form = change_form(self._operations(run), sorted(run.dag.nodes), inputs=sorted(run.state.inputs))
        return form.model_json_schema()

    def _latest_run(self) -> Run | None:
        try:
            return self._run("")
        except HexdagError:
            return None

    def _operations(self, run: Run | None) -> tuple[Operation, ...]:
        connection = connection_of(self.lab)
        catalog = shared_catalog(connection)
        if run is None:
            return catalog.operations
        catalog = catalog_for(run.state, self.agent, catalog, connection.shipping)
        return (*catalog.operations, *task_operations(run.state, catalog))

    def _run_of(self, proposal: str) -> Run:
        if not (run := run_of(proposal)):
            raise _unknown(proposal)
        return self.lab.open_run(run)

    def _run(self, run: str) -> Run:
        if run := parent_of(run or self._study):
            return self.lab.open_run(run)
        rows = self.lab.runs()
        found = [row.id for row in rows if row.status in GOING_ON and row.led] or [row.id for row in rows if row.led]
        if not found:
            raise Refused("there is no active run", rule="no-run", fix=FIXES["no-run"])
        return self.lab.open_run(found[-1])

    def _state(self, proposal: str) -> dict[str, Any]:
        handle = self.lab.proposal(proposal)
        state = handle.run_state
        rivals = rivals_of(state, state.proposals[proposal])
        return {"proposal": proposal, "state": str(handle.state), "seen": handle.effect_digest or "", **rivals}

    def _is_unreadable_call(self, id_: str) -> bool:
        """The arguments of a tool are data, which only a voter with rows gets."""
        run = self._run_of(id_)
        view = run.view
        proposal = view.state.proposals.get(id_)
        if proposal is None or proposal.call is None:
            return False
        is_allowed = self._seen(run).values and may_vote(view.state, proposal, self.agent)
        return not is_allowed or bool(why_call_is_unreadable(view, proposal))

    def _listed(self, proposal: str) -> dict[str, Any]:
        """A proposal in the inbox. Its author knows what it has sent."""
        if self.lab.proposal(proposal).by != self.agent:
            return self._shown(proposal)
        return {**self._state(proposal), "text": self._outcome(proposal)[0].text, **self.study_facts(proposal)}

    def _shown(self, proposal: str, tokens: int = TOKENS) -> dict[str, Any]:
        seen = self._seen(self._run_of(proposal))
        view = seen.view.seen_by(self.agent)
        if proposal not in view.state.proposals:
            raise _unknown(proposal)
        found = visible_to(view.state, view.state.proposals[proposal], self.agent)
        values = seen.values and not self._is_unreadable_call(proposal)
        figures = []
        if (answer := proposed_answer(view.state, found)) is not None:
            text = proposed_answer_text(seen, found, answer, tokens)
            figures = proposed_figures(seen, found) if tokens == WHOLE else []
        else:
            text = proposal_text(found, view.state, tokens, values=values, hidden=seen.hidden_code)
        text += thread_text(view.state, found, self.agent, tokens // 2, values=seen.values, hidden=seen.hidden_code)
        if values and (case := case_so_far_text(case_so_far(view, found))):
            text += f"\n{case}"
        if values and (unread := unread_text(unread_messages(view, found))):
            text += f"\n{unread}"
        stages = list(view.dag) if seen.values and tokens == WHOLE else []
        text = "\n\n".join([text, *tested_text(view, proposal, stages)])
        tally = str(view.proposals[proposal].tally)
        why = why_of(found) if found.terminal else self.lab.proposal(proposal).why
        fields = {**self._state(proposal), "text": text, "tally": tally, "why": why, **self.study_facts(proposal)}
        return fields | first_images(figures) if figures else fields


def first_images(figures: Sequence[str]) -> dict[str, Any]:
    """Return the first figures as part of an answer, with a count of the others."""
    left_out = len(figures) - MOST_FIGURES
    return {"images": list(figures[:MOST_FIGURES])} | ({"images_left_out": left_out} if left_out > 0 else {})


def _asked(question: QuestionHandle, seen: AssistantView) -> dict[str, Any]:
    words = seen.question(question.node, question.run_state.questions[question.id].ask.text)
    text = framed(words, f"question of {question.node}", len(words))
    about = {"question": question.id, "text": text, "options": list(question.options), "form": question.form}
    item = question.run_state.questions[question.id].ask.item
    if item is not None and seen.values:  # the key of an item is data
        about["item"] = framed(str(item), question.node)
    return {**about, "to": list(question.to), "seen": question.number}


def problems(*sentences: str) -> dict[str, Any]:
    """Return the answer to a request that is refused."""
    return {"accepted": False, "problems": list(sentences)}


def sentence(error: Any) -> str:
    """Return one of pydantic's errors as a sentence."""
    where = ".".join(str(part) for part in error["loc"])
    return f"{where}: {error['msg']}" if where else str(error["msg"])


def _unknown(proposal: str) -> Refused:
    return Refused(f"there is no proposal {proposal!r}", rule="unknown-proposal", fix="see `inbox`")


def _rounded(value: float | None) -> float | None:
    return None if value is None or not isfinite(value) else float(f"{value:.9g}")


def _number(value: int | str) -> int | str:
    return int(value) if isinstance(value, str) and value.isdigit() else value
