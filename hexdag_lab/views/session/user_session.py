"""A user's identity and actions, shared by the dashboard and notebook cells."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import DagError, HexdagError, Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.base.wording import first_lines
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.shown_tasks import shown_params
from hexdag_lab.core.dag.subgraphs import remaining
from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.machine.queues.groups import listening_on_older_versions
from hexdag_lab.core.proposals.corrections import typed_value
from hexdag_lab.core.proposals.proposal import run_of
from hexdag_lab.core.proposals.tool_call import unread_call
from hexdag_lab.core.replica.conflicts import Resolution
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.core.votes.agent import Role
from hexdag_lab.core.votes.ballot import Choice, choice_of
from hexdag_lab.lab import Lab, Run, SharedDraft, Study
from hexdag_lab.lab.file_support import built_in_agent, built_in_names
from hexdag_lab.lab.proposal import ProposalHandle, Voted
from hexdag_lab.lab.queue import Queue
from hexdag_lab.lab.run_index import GOING_ON
from hexdag_lab.support.typed_values import parse_value
from hexdag_lab.views.model import messages, tally
from hexdag_lab.views.model.case_rating import edited_expect, kept_note
from hexdag_lab.views.model.decision import MOST_ROWS
from hexdag_lab.views.model.drafts import SETTLED, offered
from hexdag_lab.views.model.node_panel import own_values
from hexdag_lab.views.model.questions import typed_result
from hexdag_lab.views.model.tool_calls import has_objected, is_unreadable
from hexdag_lab.views.model.wording import NOT_SIGNED_IN

from .own_changes import addition, removal
from .review_links import request_review
from .rewinding import rewind

_log = logging.getLogger(__name__)
VERBS = ("pause", "resume", "cancel", "finish")
MAX_ERRORS = 10  #: in the answer to a vote on many proposals
DRAIN_TIMEOUT = 0.5  #: seconds to wait for a refusal; after that the drain continues in the background


class Identity(NamedTuple):
    """The agent that votes from a session, and how it signed in: "token", "login" or "notebook"."""

    agent: str
    via: str


class Success(str):
    """The answer to an action that has worked, and yet has something to say."""

    __slots__ = ()


def done(number: int, text: str) -> messages.DoneMessage:
    """Return the message that answers an action."""
    message = messages.DoneMessage(t="done", n=number, text=str(text))
    if isinstance(text, Success):
        message["ok"] = True
    return message


def check_readable(lab: Lab, proposal: str, voter: str, choice: Choice) -> None:
    """Refuse a yes to a call whose arguments the voter is not shown."""
    if choice is Choice.APPROVE and is_unreadable(lab.proposal(proposal).run_state, proposal, voter):
        raise unread_call(proposal, voter)


class UserSession:
    """A user at a lab. Each action returns a message for the user, or "" if all went well."""

    def __init__(self, lab: Lab, identity: Identity | None) -> None:
        self.lab, self.identity = lab, identity

    @property
    def viewer(self) -> str:
        """The agent whose view the pages show; empty if not signed in."""
        return self.identity.agent if self.identity is not None else ""

    @property
    def who(self) -> str:
        """The identity as a label: "Signed in as marie (login)"."""
        found = self.identity
        return f"Signed in as {found.agent} ({found.via})" if found else "Not signed in (read-only)"

    def role(self) -> Role | None:
        """The user's role for what belongs to no run, such as workers and drafts; None if the user is no member.

        Roles are journaled by run, so the newest seat counts, among the active runs and the latest one."""
        if self.identity is None:
            return None
        agent, rows = self.identity.agent, self.lab.runs()
        for row in reversed(rows):
            if row is rows[-1] or row.status in GOING_ON:
                seat = self.lab.open_run(row.id).feed.state.seats.get(agent)
                if seat is not None:
                    return Role(seat.role)
        if (added := self.lab.agents.get(agent)) is not None:
            return Role(added.role)
        return Role.ORCHESTRATOR if any(row.by == agent for row in rows) else None

    def _refusal(self, what: str, role: Role | None) -> str:
        if self.identity is None:
            return NOT_SIGNED_IN.format(what)
        standing = "not a member of this lab" if role is None else f"an {role}"
        return f"{self.identity.agent} is {standing}, so may not {what}; ask an orchestrator"

    def vote(
        self,
        proposal: str,
        choice: str,
        reason: str,
        seen: str,
        most_lost: float | None = None,
        *,
        in_bulk: bool = False,
        arguments: Mapping[str, Any] | None = None,
        for_all: bool = False,
        nodes: Sequence[str] = (),
    ) -> str:
        """Cast a ballot on the proposal in the state that the user has seen. `most_lost`: the seconds of work that may
        be thrown away at most."""

        def cast(user: Identity) -> Voted | None:
            said = choice_of(choice)
            check_readable(self.lab, proposal, user.agent, said)
            notice = self.lab.vote(
                proposal,
                user.agent,
                said,
                reason,
                user.via,
                seen=seen,
                most_lost=most_lost,
                in_bulk=in_bulk,
                arguments=arguments,
                for_all=for_all,
                nodes=nodes,
            )
            return notice if notice and notice.waits else None  # the card shows all else, and keeps it up to date

        return self._as_user("vote", cast)

    def renew(self, proposal: str, choice: str, reason: str, seen: str, most_lost: float | None = None) -> str:
        """Renew an expired proposal and cast a ballot on it, as `vote` does."""

        def cast(user: Identity) -> object:
            expired, said = self.lab.proposal(proposal), choice_of(choice)
            return expired.renew(user.agent, said, reason, via=user.via, seen=seen, most_lost=most_lost)

        return self._as_user("vote", cast)

    def answer(self, question: str, value: Any, seen: int, *, result: Any = ...) -> str:
        """Answer a question, as the user has seen it."""

        def give(user: Identity) -> object:
            return self.lab.question(question).answer(user.agent, value, user.via, seen=seen, result=result)

        return self._as_user("answer", give)

    def propose(self, run: Run, changeset: Callable[[], Changeset], reason: str) -> str:
        """Propose the change that `changeset()` returns; its `HexdagError` or failed check becomes the message."""

        def propose(by: str) -> None:
            proposal = run.propose(changeset(), by=by, reason=reason)
            if proposal.state == "REJECTED":  # its card would be gone before the proposer has seen it
                raise DagError(f"it was rejected: {proposal.why}")

        return self.act("propose a change", propose)

    def submit(self, what: str, propose: Callable[[str], ProposalHandle]) -> str:
        """Propose something in the user's name, and say what has become of it. It may have needed no vote."""
        proposals: list[ProposalHandle] = []
        if refusal := self.act(what, lambda by: proposals.append(propose(by))):
            return refusal
        (proposal,) = proposals
        if proposal.state == "APPLIED":
            return Success("It needed no further vote, and is applied.")
        if proposal.terminal:
            return f"It is {proposal.state.lower()}: {proposal.why}"
        return Success(f"It is proposed as {proposal.id}.")

    def steer(self, run: Run, verb: str) -> str:
        """Pause, resume or cancel a run."""
        return self.act(f"{verb} a run", lambda by: getattr(run, verb)(by=by))

    def act(self, what: str, do: Callable[[str], object]) -> str:
        """Do something in the user's name, which `do` gets."""
        return self._as_user(what, lambda user: do(user.agent))

    def choose(self, draft: SharedDraft, choice: Resolution) -> str:
        """Settle a conflict of a draft. That is for members who may propose, and for the draft's own authors."""
        role = self.role()
        if role is Role.OBSERVER or (role is None and all(copy.by != self.viewer for copy in draft.copies())):
            return self._refusal("settle a conflict", role)
        return self.act("settle a conflict", lambda by: draft.choose(choice, by))

    def drain(self, worker: str) -> str:
        """Let a worker finish its running nodes and then stop. Only an orchestrator may."""
        if (role := self.role()) is not Role.ORCHESTRATOR:
            return self._refusal("drain a worker", role)
        try:
            return self.act("drain a worker", lambda _: self.lab.drain(worker, DRAIN_TIMEOUT))
        except TimeoutError:
            return f"{worker} gets no new nodes, and stops when its running nodes have finished."

    def _as_user(self, what: str, do: Callable[[Identity], object]) -> str:
        """Call `do` if the user is signed in. Returns the reason of a refusal, the notice of a vote, or ""."""
        if self.identity is None:
            return NOT_SIGNED_IN.format(what)
        try:
            answer = do(self.identity)
        except HexdagError as error:
            return str(error)
        return Success(answer) if isinstance(answer, Voted) else ""


# -- the actions of a page, by name


def perform(user: UserSession, run: Run | None, message: messages.DoMessage) -> str:
    """Perform an action. Raises `HexdagError`, or ValueError for a message that makes no sense."""
    act = str(message.get("act"))
    if act in _ON_LAB:
        return _ON_LAB[act](user, message)
    if act not in _ON_RUN:
        raise ValueError(f"there is no action {message.get('act')!r}")
    if run is None:
        raise ValueError("no run is open; choose one on the Runs page first")
    return _ON_RUN[act](user, run, message)


def outcome_of(user: UserSession, run: Run | None, message: messages.DoMessage) -> str:
    """Perform an action, and return what to tell the user. It never raises, because a button waits for the answer."""
    try:
        return perform(user, run, message)
    except Exception as error:
        if not isinstance(error, (HexdagError, ValueError, TypeError, KeyError)):
            _log.exception("an action failed: %s", message.get("act"))
        return str(error) or type(error).__name__


def _vote(user: UserSession, m: messages.DoVote) -> str:
    reason, seen = str(m.get("reason", "")), str(m.get("seen", ""))
    limit = None if m.get("most_lost") in (None, "") else float(m["most_lost"])
    proposal, choice = str(m["proposal"]), str(m["choice"])
    if m.get("renew"):
        return user.renew(proposal, choice, reason, seen, limit)
    return user.vote(proposal, choice, reason, seen, limit, nodes=[str(node) for node in m.get("nodes", ())])


def _try(user: UserSession, m: messages.DoTry) -> str:
    """Let the proposed nodes run once before the vote."""
    id_, found = str(m["proposal"]), user.identity
    proposal, via = user.lab.open_run(run_of(id_)).proposal(id_), found.via if found else ""
    if "cases" in m:
        return user.act("test a proposal", lambda by: proposal.test(m["cases"], by=by, via=via, seen=m.get("seen", "")))
    return user.act("try a proposal", lambda by: proposal.try_out(by, via=via, seen=str(m.get("seen", ""))))


def _rewind(user: UserSession, m: messages.DoRewind) -> str:
    if user.identity is None:
        return NOT_SIGNED_IN.format("rewind")
    return Success(rewind(user.lab.open_run(str(m["run"])), m, by=user.viewer, via=user.identity.via))


def _answer(user: UserSession, m: messages.DoAnswer) -> str:
    result = typed_result(str(m.get("result", "")))
    value = str(m["value"])
    said = [user.answer(str(m["question"]), value, int(m["seen"]), result=result)]
    said += [user.answer(str(id_), value, int(seen)) for id_, seen in m.get("others", ())]
    return _summary(said, "your other answers are given")


def _vote_all(user: UserSession, m: messages.DoVoteAll) -> str:
    """Vote on calls of tools or on additions from the catalog, each in the state that the screen shows."""
    if m.get("edits") and len(m["proposals"]) > 1:
        raise ValueError("calls are corrected one at a time")
    said = [_vote_among(user, str(id_), str(seen), m) for id_, seen in m["proposals"]]
    return _summary(said, "your other votes are cast")


def _summary(said: list[str], about_others: str) -> str:
    """Join the answers to several actions. `about_others` follows the errors, if only some have failed."""
    errors = [text for text in said if text and not isinstance(text, Success)]
    if not errors:
        return next(filter(None, said), "")
    lines = first_lines(list(dict.fromkeys(errors)), MAX_ERRORS)
    if len(errors) < len(said):
        lines.append(about_others)
    return "; ".join(lines)


def _vote_among(user: UserSession, id_: str, seen: str, m: messages.DoVoteAll) -> str:
    if user.identity is None:
        return NOT_SIGNED_IN.format("vote")
    try:
        state = user.lab.proposal(id_).run_state
    except HexdagError as error:
        return str(error)
    proposal = state.proposals[id_]
    is_call = proposal.call is not None
    if not is_call and not tally.may_approve_together(state, proposal):
        return f"{id_} does more than add free nodes from the catalog; read its card, and approve it there"
    choice = str(m.get("choice", "approve"))
    in_bulk = is_call and len(m["proposals"]) > 1
    if in_bulk and choice == "approve" and not proposal.terminal and has_objected(proposal, user.viewer):
        return f"your no to {id_} stands; to change it, approve that call alone"
    arguments = None
    if proposal.call is not None and m.get("edits"):
        arguments = {name: typed_value(proposal.call, name, str(text)) for name, text in m["edits"].items()}
    reason = str(m.get("reason", ""))
    for_all = bool(m.get("for_all"))
    return user.vote(id_, choice, reason, seen or proposal.seen, in_bulk=in_bulk, arguments=arguments, for_all=for_all)


def _edit(user: UserSession, m: messages.DoEdit) -> str:
    """Propose a change of a proposal in its place."""
    id_ = str(m["proposal"])
    run = user.lab.open_run(run_of(id_))
    values = {(str(node), str(key)): str(text) for node, key, text in m["values"]}
    kept = [str(name) for name in m["kept"]]
    reason = str(m.get("reason", "")) or f"{id_}, edited"

    def propose_edit(by: str) -> None:
        original = run.proposal(id_)
        unlisted = [part.node for part in parts(original.changeset)[MOST_ROWS:]]  # they have no box to untick
        original.propose_edit(edited(original.changeset, run.view.dag, [*kept, *unlisted], values), by, reason)

    return user.act("propose a change", propose_edit)


def _again(user: UserSession, m: messages.DoAgain) -> str:
    id_ = str(m["proposal"])
    proposal = user.lab.open_run(run_of(id_)).proposal(id_)
    evidence = proposal.evidence
    if evidence is not None and evidence.is_of_file:  # without its study, it would have no verdict and need no vote
        study = study_named(user.lab, evidence.study)
        return user.submit("propose again", lambda by: study.propose(evidence.experiment, by=by))
    return user.submit("propose again", proposal.propose_again)


def _ask_again(user: UserSession, m: messages.DoAskAgain) -> str:
    return user.act("ask a reviewer again", user.lab.proposal(str(m["proposal"])).ask_again)


def _withdraw(user: UserSession, m: messages.DoWithdraw) -> str:
    proposal = user.lab.proposal(str(m["proposal"]))
    return user.act("withdraw a proposal", lambda by: proposal.withdraw(by, reason=str(m.get("reason", ""))))


def _request_review(user: UserSession, m: messages.DoRequestReview) -> str:
    if user.identity is None:
        return NOT_SIGNED_IN.format("request a review")
    name, in_notebook = composed(str(m["name"]).strip()), user.identity.via == "notebook"
    return Success(request_review(user.lab, str(m["proposal"]), name, by=user.viewer, in_notebook=in_notebook))


def _steer(user: UserSession, run: Run, m: messages.DoSteer) -> str:
    verb = str(m["verb"])
    if verb not in VERBS:
        raise ValueError(f"a run cannot be told to {verb}")
    return user.steer(run, verb)


def _tell(user: UserSession, run: Run, m: messages.DoTell) -> str:
    via = user.identity.via if user.identity else ""
    return user.act("send a message", lambda by: run._tell(str(m["agent"]), str(m["text"]), by, via))


def _send_note(user: UserSession, run: Run, m: messages.DoSendNote) -> str:
    remember = bool(m.get("remember"))
    return user.act("send a note", lambda by: run.steer(str(m["node"]), str(m["text"]), by=by, remember=remember))


def _decide(user: UserSession, run: Run, m: messages.DoDecide) -> str:
    return user.submit("decide", lambda by: run.decide(str(m["name"]), m["option"], only=m.get("only"), by=by))


def _remove_note(user: UserSession, run: Run, m: messages.DoRemoveNote) -> str:
    return user.act("remove a note", lambda by: run.remove_notes(str(m["node"]), text=str(m["text"]), by=by))


def _steer_case(user: UserSession, run: Run, m: messages.DoCase) -> str:
    verb = m["verb"]
    if not isinstance(run, Queue) or verb not in ("retry", "cancel"):
        raise ValueError(f"{run.id} cannot be told to {verb} a case")
    items = [str(m["key"])]
    if verb == "cancel":  # without Python's warning, since the opened case names its messages
        return user.act("cancel a case", lambda by: run._cancel_cases(by, items))
    return user.act("retry a case", lambda by: run.retry(by=by, items=items))


def _retry_listening(user: UserSession, m: messages.DoRetryListening) -> str:
    run = user.lab.open_run(run_of(str(m["proposal"])))
    if not isinstance(run, Queue):
        return f"{run.id} is no queue, so it has no cases to retry"
    return user.act("retry cases", lambda by: run.retry(by=by, items=listening_on_older_versions(run.state)))


def _propose_revert(user: UserSession, m: messages.DoProposeRevert) -> str:
    change = user.lab.proposal(str(m["proposal"]))
    return user.act("propose a revert", change.propose_revert)


def _rate(user: UserSession, run: Run, m: messages.DoRate) -> str:
    if user.identity is None:
        return NOT_SIGNED_IN.format("rate a case")
    if not isinstance(run, Queue):
        return f"{run.id} is no queue, so it has no cases to rate"
    case = run.cases.find(m["key"])
    value = m["value"]
    note = m.get("note", kept_note(case, value))
    expect = edited_expect(case, m.get("part"), m.get("texts")) if value == "bad" else None
    run.rate(case.key, value, note, expect, by=user.viewer, via=user.identity.via)
    return ""


def _retry(user: UserSession, run: Run, m: messages.DoRetry) -> str:
    # Voters see only the old error and unchanged code.
    reason = "retry with the same code: the cause may be fixed outside it, such as a key, a server or a file"
    return user.act("run a node again", lambda by: run.retry(m.get("node") or None, by=by, reason=reason))


def _rerun(user: UserSession, run: Run, m: messages.DoRerun) -> str:
    return user.act("run a node again", lambda by: run.rerun(str(m["node"]), by=by))


def _stale(user: UserSession, run: Run, _: messages.DoStale) -> str:
    return user.act("run nodes again", lambda by: run.run_stale(by=by))


def _revert(user: UserSession, run: Run, m: messages.DoRevert) -> str:
    return user.submit("go back to a version", lambda by: run.revert(int(m["to"]), by=by))


def _set_result(user: UserSession, run: Run, m: messages.DoSet) -> str:
    value = literal(str(m["value"]), "the result")
    return user.act("set a result", lambda by: run.set_result(str(m["node"]), value, str(m.get("reason", "")), by=by))


def _change(user: UserSession, run: Run, m: messages.DoChange) -> str:
    """Give a node the edited parameters, so that it runs again with them."""
    node, given = str(m["node"]), {str(key): str(text) for key, text in m["params"].items()}
    state = run.view.state
    spec = state.dag.nodes[node]
    shown = {**spec.params, **own_values(state, node)}
    new = {key: _edited_value(spec, key, text) for key, text in given.items() if text != repr(shown.get(key))}
    if not new:
        raise DagError("nothing has changed; edit a parameter first")
    return user.act("change a node", lambda by: run.set_params(node, new, by=by, reason=str(m.get("reason", ""))))


def _add_step(user: UserSession, run: Run, m: messages.DoAddStep) -> str:
    return user.propose(run, lambda: addition(run, user.viewer, m), str(m.get("reason", "")))


def _remove(user: UserSession, run: Run, m: messages.DoRemove) -> str:
    others = [str(name) for name in m.get("others", ())]
    return user.propose(run, lambda: removal(run, str(m["node"]), others), str(m.get("reason", "")))


def _drain(user: UserSession, m: messages.DoDrain) -> str:
    worker = str(m["worker"])
    return user.drain(worker) or f"{worker} has stopped."


def _choose(user: UserSession, m: messages.DoChoose) -> str:
    """Settle a conflict of a draft."""
    for draft in user.lab.drafts():
        if draft.name == m["draft"] and (choice := offered(draft, m["conflict"], int(m["choice"]))) is not None:
            return user.choose(draft, choice)
    return SETTLED


def study_named(lab: Lab, id_: str) -> Study:
    """Return a study by its id. Raises `Refused` if there is none."""
    for study in lab.open_run(parent_of(id_)).studies:
        if study.id == id_:
            return study
    raise Refused(f"there is no study {id_!r}", rule="unknown-study", fix="choose one on the Studies page")


def _stop_study(user: UserSession, m: messages.DoStopStudy) -> str:
    return user.act("stop a study", lambda by: study_named(user.lab, str(m["study"])).stop(by))


def _extend_study(user: UserSession, m: messages.DoExtendStudy) -> str:
    def extend(by: str) -> None:
        study = study_named(user.lab, str(m["study"]))
        study.extend(experiments=m["experiments"], seconds=m["seconds"], cost=m.get("cost", 0), by=by)

    return user.act("extend a study", extend)


def _stop_experiment(user: UserSession, m: messages.DoStopExperiment) -> str:
    study, id_ = str(m["study"]), str(m["experiment"])
    return user.act("stop an experiment", lambda by: study_named(user.lab, study).experiment(id_).stop(by=by))


def _discard_experiment(user: UserSession, m: messages.DoDiscardExperiment) -> str:
    study, id_ = str(m["study"]), str(m["experiment"])
    return user.act("discard an experiment", lambda by: study_named(user.lab, study).experiment(id_).discard(by=by))


def _write_note(user: UserSession, m: messages.DoWriteNote) -> str:
    def write(by: str) -> None:
        study_named(user.lab, str(m["study"])).note(str(m["text"]), by=by)

    return user.act("write a note", write)


def _flag_experiment(user: UserSession, m: messages.DoFlagExperiment) -> str:
    def flag(by: str) -> None:
        study_named(user.lab, str(m["study"])).experiment(str(m["experiment"])).flag(str(m["reason"]), by=by)

    return user.act("flag an experiment", flag)


def _unflag_experiment(user: UserSession, m: messages.DoUnflagExperiment) -> str:
    def unflag(by: str) -> None:
        study_named(user.lab, str(m["study"])).experiment(str(m["experiment"])).unflag(by=by)

    return user.act("unflag an experiment", unflag)


def _invite_agent(user: UserSession, m: messages.DoInviteAgent) -> str:
    def invite(by: str) -> None:
        study = study_named(user.lab, str(m["study"]))
        run = study.run.feed.state
        name = str(m["agent"])
        is_new = name in built_in_names() and name not in run.seats and by == run.owner
        study.invite(built_in_agent(name) if is_new else name, by=by)

    return user.act("invite an agent", invite)


def _propose_experiment(user: UserSession, m: messages.DoProposeExperiment) -> str:
    study, experiment = str(m["study"]), str(m["experiment"])
    return user.act("propose an experiment", lambda by: study_named(user.lab, study).propose(experiment, by=by))


def _study_of_own(user: UserSession, id_: str, by: str) -> Study:
    """Return the study of a proposal, if this user may narrow it down."""
    proposal = user.lab.proposal(id_)
    state, evidence = proposal.run_state, proposal.evidence
    if by != state.owner or evidence is None:
        raise Refused(f"{by} may not choose the parts of {id_}", rule="parts", fix=f"ask {state.owner}")
    if proposal.terminal:
        raise Refused(f"proposal {id_} is {proposal.state}: {proposal.why}", rule="decided", fix="open the latest one")
    return study_named(user.lab, evidence.study)


def _leave_out(user: UserSession, m: messages.DoLeaveOut) -> str:
    def leave_out(by: str) -> None:
        _study_of_own(user, str(m["proposal"]), by).propose(without=[str(number) for number in m["parts"]], by=by)

    return user.act("leave out parts", leave_out)


def _answer_column(user: UserSession, m: messages.DoAnswerColumn) -> str:
    def answer(by: str) -> None:
        _study_of_own(user, str(m["proposal"]), by).answer({str(m["column"]): m["is_known"]}, by=by)

    return user.act("answer", answer)


_ON_LAB: Mapping[str, Callable[[UserSession, Any], str]] = {
    "vote": _vote, "vote_all": _vote_all, "try": _try, "answer": _answer, "edit": _edit, "again": _again,
    "drain": _drain, "choose": _choose, "stop_study": _stop_study, "propose_experiment": _propose_experiment,
    "extend_study": _extend_study, "stop_experiment": _stop_experiment, "discard_experiment": _discard_experiment,
    "request_review": _request_review, "write_note": _write_note, "flag_experiment": _flag_experiment,
    "unflag_experiment": _unflag_experiment, "invite_agent": _invite_agent, "leave_out": _leave_out,
    "answer_column": _answer_column, "rewind": _rewind, "retry_listening": _retry_listening,
    "propose_revert": _propose_revert, "withdraw": _withdraw, "ask_again": _ask_again,
}  # fmt: skip
_ON_RUN: Mapping[str, Callable[[UserSession, Run, Any], str]] = {
    "steer": _steer, "retry": _retry, "rerun": _rerun, "stale": _stale, "revert": _revert, "set": _set_result,
    "change": _change, "tell": _tell, "send_note": _send_note, "case": _steer_case, "rate": _rate,
    "add_step": _add_step, "remove": _remove, "remove_note": _remove_note, "decide": _decide,
}  # fmt: skip
ACTIONS = (*_ON_LAB, *_ON_RUN)  #: each has a row in the table of docs/security.md


# -- Editing a proposal before it is approved: leave out nodes, or change parameters.
# The edited change becomes a new proposal by the user who edited it. The original is suspended until that is decided.


class NodeEdit(NamedTuple):
    """The change of one node. `params`: its new parameters, with their values as Python literals."""

    node: str
    label: str
    params: Mapping[str, str]


def parts(change: Changeset) -> list[NodeEdit]:
    """The parts of a change that can be edited, one for each node."""
    signs = {"+": change.added, "~": change.changed, "−": change.removed}
    return [NodeEdit(name, f"{sign} {name}", _params(change, name)) for sign, names in signs.items() for name in names]


def _edited_value(spec: NodeSpec, param: str, text: str) -> Any:
    """Return the value that a person has typed. A task's agent must not get a mask in place of its key."""
    if is_task(spec) and HIDDEN in text and shown_params(spec).get(param) != spec.params.get(param):
        raise DagError(f"{spec.name}: {param} has {HIDDEN} in place of a key; type the key there, or remove the mask")
    return literal(text, f"{spec.name}: {param}")


def _params(change: Changeset, name: str) -> dict[str, str]:
    spec = change.nodes[name].new
    return {key: repr(value) for key, value in shown_params(spec).items()} if spec is not None else {}


def edited(change: Changeset, dag: Dag, kept: Collection[str], values: Mapping[tuple[str, str], str]) -> Changeset:
    """The kept parts of a change, rebased on the current graph. `values` maps (node, parameter) to a Python literal.
    Raises `DagError`."""
    rebased = change.rebase(dag)
    target = getattr(rebased, "target", None)
    if target is None:
        raise DagError(f"the proposal conflicts with v{dag.version}: {rebased}")
    for part in parts(change):
        if part.node not in kept:
            target = _undone(target, dag, part.node)
    for (name, key), text in values.items():
        if name in kept and name in target:
            spec = target.nodes[name]
            shown = shown_params(spec).get(key, spec.params[key])
            if text == repr(shown):  # unchanged; the repr of some values is no literal
                continue
            value = _edited_value(spec, key, text)
            if spec.params[key] != value or type(spec.params[key]) is not type(value):
                target = target.replace_node(name, spec.but(params={**spec.params, key: value}))
    made = Changeset.between(dag, target)
    if made.empty:
        raise DagError("the edit leaves nothing to propose; reject the proposal instead")
    dropped = change.nodes.keys() - set(kept)
    reruns = [name for name, outcome in change.results.items() if outcome is None and name not in dropped]
    made = made.with_results(dict.fromkeys(reruns))
    handling = {name: how for name, how in change.handling.items() if name in made.touches}
    subgraphs = remaining(change.subgraphs, made.added)
    return replace(
        made, handling=FrozenDict(handling), intent=change.intent, subgraphs=subgraphs, reloads=change.reloads
    )


def _undone(target: Dag, dag: Dag, name: str) -> Dag:
    """The graph with the change of one node reverted."""
    if name in target and name not in dag:
        return target.remove_node(name)
    if name in target:
        return target.replace_node(name, dag.nodes[name])
    return target.add_node(dag.nodes[name])


def literal(text: str, what: str) -> Any:
    """A value that a user has typed. Raises `DagError`."""
    try:
        return parse_value(text)
    except ValueError as error:
        raise DagError(f"{what} must be a Python literal, such as 3 or 'text', not {text}") from error
