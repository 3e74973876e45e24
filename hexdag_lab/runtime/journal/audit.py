"""The audit of a run checks whether its journal was changed, and lists who approved what, with which proof.

It reads only the store, and trusts nothing in it. It checks the rows against their hash chain, the chain against its
signed head, ballots and proposals against the signatures of their agents, and versions against the votes that approved
them. The journals of its studies are checked in the same way, and against the run's: their terms against the
approved ones, and their experiments against the evidence. Each error is an `AuditFinding` with its row. If
something cannot be checked, the report has a note.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from math import isclose
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.renaming import renamed
from hexdag_lab.core.evidence.change_outcome import ChangeOutcome
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.text import verdict_line
from hexdag_lab.core.evidence.verdict_rule import verdict_of
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.budget.budget_requests import ASKER
from hexdag_lab.core.machine.decisions import with_decisions
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.explain.diffs import proposal_diff
from hexdag_lab.core.machine.explain.title import title_of
from hexdag_lab.core.machine.proposals import run_options
from hexdag_lab.core.machine.proposals.apply_proposal import deciders, keeps_ballots
from hexdag_lab.core.machine.proposals.new_code import rebased_with_code, with_late_nodes
from hexdag_lab.core.machine.proposals.param_merging import with_merged_params
from hexdag_lab.core.machine.proposals.renewal import is_copy
from hexdag_lab.core.machine.proposals.signatures import Signable, why_invalid
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.queues.verdicts import due_outcome
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.ending import finding_for
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.experiments import barred, closed
from hexdag_lab.core.machine.studies.fits import first_fits, fits_of
from hexdag_lab.core.machine.studies.opening import extended_terms, opened, openings
from hexdag_lab.core.machine.studies.requests import requests_of_people, room_to_answer
from hexdag_lab.core.machine.studies.scope import overstep
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.studies.terms import RevisionRequest, StudyExtension, is_study, parent_of
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import BY_DEFAULT, BY_EDIT, Ballot, Choice
from hexdag_lab.core.votes.policies.custom import own_parts
from hexdag_lab.core.votes.policies.people import deadline_of
from hexdag_lab.core.votes.policy import Verdict
from hexdag_lab.core.votes.signed import Proof, is_canonical, whole
from hexdag_lab.ports import Blobs, Row, Store

from . import hash_chain
from .agent_keys import good
from .hash_chain import Link
from .journal import Journal, summary
from .missing_blobs import missing_blobs
from .run_list import check_not_being_deleted, no_such_run

UNSIGNED = "the seat has no key"


class AuditFinding(NamedTuple):
    """An error in a journal; `seq`: its row."""

    seq: int
    text: str

    def __str__(self) -> str:
        return f"row {self.seq}: {self.text}"


class Vote(NamedTuple):
    """A ballot with its proof. The first entry of each proposal is that of its proposer.

    `via`: how it was submitted; `key`: the public half of the key that signed it; `counter`: the signer's counter."""

    proposal: str
    who: str
    said: str
    at: float
    via: str
    proof: str
    key: str = ""
    counter: int = 0


class ProposalOutcome(NamedTuple):
    """The outcome of a proposal: its change, its state, who decided, and the resulting version."""

    change: str
    state: str
    by: str
    version: int | None


class FileChange(NamedTuple):
    """What a study or a check has proposed for a notebook or script, as its journal has it."""

    proposal: str
    title: str
    verdict: str
    diff: str


class CorrectedArgument(NamedTuple):
    """An argument that an approver has changed. Both values are None if the call `is_private`."""

    proposal: str
    by: str
    name: str
    proposed: Any
    approved: Any
    is_private: bool


class AuditReport(NamedTuple):
    """The result of an audit. `chained`: the first row that the hash chain covers, or 0; `head`: the signed head in the
    store; `outcomes`: by proposal; `missing`: those of the findings that are missing blobs, not changes;
    `studies`: the reports of its studies, whose votes, findings and notes are also among its own;
    `file_changes`: the proposals for a notebook or script, if the run is of one."""

    run: str
    rows: int
    links: int
    chained: int
    head: Proof | None
    votes: tuple[Vote, ...]
    outcomes: dict[str, ProposalOutcome]
    findings: tuple[AuditFinding, ...]
    notes: tuple[str, ...]
    missing: tuple[AuditFinding, ...] = ()
    studies: tuple[AuditReport, ...] = ()
    file_changes: tuple[FileChange, ...] = ()
    corrections: tuple[CorrectedArgument, ...] = ()
    dry_run: bool = False
    verdicts: tuple[ChangeOutcome, ...] = ()  # on the changes of a queue


async def audited(
    store: Store, run: str, lab_key: str | None = None, saved: Proof | None = None, blobs: Blobs | None = None
) -> AuditReport:
    """Audit a run with its studies.

    `lab_key`: the public half of the key that must have signed the head; `saved`: a head that was saved
    elsewhere; `blobs`: the blob store, which has archived rows and is checked for missing blobs.

    Raises `Refused` if the run does not exist and there is no saved head, and `StoreUnavailable` if it cannot be
    read."""
    if is_study(run):
        raise Refused(f"{run} is a study", rule="study", fix=f"audit {parent_of(run)}, which includes its studies")
    await check_not_being_deleted(store, run)
    audit = _Audit(run)
    report = await _report(audit, store, lab_key, saved, blobs)
    if report is None:
        raise await no_such_run(store, run, "hexdag-lab runs")
    for id_ in opened(audit.state):
        study = _Audit(id_)
        if (part := await _report(study, store, lab_key, None, blobs)) is None:
            note = f"the journal of study {id_} is not in this store, so its experiments and evidence were not checked"
            report = report._replace(notes=(*report.notes, note))
        else:
            report = _with_study(report, part, tuple(audit.against(study)))
    return report._replace(file_changes=tuple(_file_changes(audit.state)), corrections=tuple(_corrections(audit.state)))


def _file_changes(state: RunState) -> Iterator[FileChange]:
    for proposal in state.proposals.values():
        if (evidence := proposal.evidence) is not None and evidence.is_of_file:
            diff = proposal_diff(state, proposal).text
            yield FileChange(proposal.id, title_of(state, proposal), verdict_line(evidence), diff)
        elif proposal.fix is not None:
            diff = proposal_diff(state, proposal).text
            yield FileChange(proposal.id, title_of(state, proposal), proposal.fix.score_line, diff)


def _is_private_call(state: RunState, proposal: Proposal) -> bool:
    return proposal.call is not None and (proposal.call.is_private or not state.ledger.models.text)


def _corrections(state: RunState) -> Iterator[CorrectedArgument]:
    for proposal in state.proposals.values():
        if proposal.call is None or (correction := proposal.correction) is None:
            continue
        proposed = json.loads(proposal.call.arguments)
        is_private = _is_private_call(state, proposal)
        for name, value in correction.values.items():
            before, after = (None, None) if is_private else (proposed.get(name), value)
            yield CorrectedArgument(proposal.id, correction.by, name, before, after, is_private)


def _change_of(state: RunState, proposal: Proposal) -> str:
    if proposal.fix is not None or (proposal.evidence is not None and proposal.evidence.is_of_file):
        return title_of(state, proposal)
    if _is_private_call(state, proposal):
        return proposal.without_call_text().summary
    return proposal.summary if proposal.kind in ("study", "rules", "tool_call") else proposal.changeset.summary


def _with_study(report: AuditReport, study: AuditReport, disagreements: tuple[AuditFinding, ...]) -> AuditReport:
    """Add the report of a study to that of its run."""

    def named(findings: Iterable[AuditFinding]) -> Iterator[AuditFinding]:
        return (AuditFinding(seq, f"in study {study.run}: {text}") for seq, text in findings)

    notes = (f"study {study.run}: {note}" for note in study.notes if note not in report.notes)
    return report._replace(
        votes=(*report.votes, *study.votes),
        findings=(*report.findings, *disagreements, *named(study.findings)),
        notes=(*report.notes, *notes),
        missing=(*report.missing, *named(study.missing)),
        studies=(*report.studies, study),
    )


async def _report(
    audit: _Audit, store: Store, lab_key: str | None, saved: Proof | None, blobs: Blobs | None
) -> AuditReport | None:
    """Audit one journal. None if the store has no trace of it."""
    run = audit.run
    rows, kept, row = await Journal(store, blobs).whole(run)
    if not rows and not kept and row is None and saved is None:
        return None
    audit.rows = rows
    links = audit.chained(kept)
    head = audit.head(row or b"{}", links, lab_key)
    audit.fold()
    if saved is not None:
        audit.since(saved, links, head)
    audit.notes += audit.unchained(links)
    chained = links[0].after + 1 if links else 0
    lost = [] if blobs is None else await asyncio.to_thread(missing_blobs, rows, blobs, verify=True)
    missing = tuple(AuditFinding(blob.seq, f"{blob} is missing or damaged") for blob in lost)
    findings = tuple(sorted({*audit.findings, *missing}))
    outcomes = {
        p.id: ProposalOutcome(_change_of(audit.state, p), p.state.value, deciders(p), p.version)
        for p in audit.state.proposals.values()
    }
    outcomes |= {
        q.id: ProposalOutcome("question", "ANSWERED" if q.by else "OPEN", q.by, None)
        for q in audit.state.questions.values()
    }
    votes, notes = tuple(audit.votes), tuple(audit.notes)
    report = AuditReport(run, len(rows), len(links), chained, head, votes, outcomes, findings, notes, missing)
    return report._replace(dry_run=audit.state.dry_run is not None, verdicts=tuple(audit.verdicts))


class _Audit:
    def __init__(self, run: str) -> None:
        self.run = run
        self.rows: Sequence[Row] = ()
        self.state = RunState()
        self.findings, self.notes, self.votes = list[AuditFinding](), list[str](), list[Vote]()
        self.verdicts: list[ChangeOutcome] = []
        self.keyed = 0  # the first row that gives a seat a key
        self.summary: dict[str, Any] = {}
        self.made: dict[str, tuple[int, Proposal]] = {}  # of a run: openings and proposals of studies, with their rows
        self.sent: dict[str, ms.ProposeFinding] = {}  # of a study: the proposals that follow from its journal
        self.requests: set[RevisionRequest] = set()  # of a run: those that may reopen a study
        self.granted: list[StudyExtension] = []  # of a study: what such requests add to its limits

    @property
    def last(self) -> int:
        return self.rows[-1].seq if self.rows else 0

    def wrong(self, seq: int, text: str) -> None:
        self.findings.append(AuditFinding(seq, text))

    # -- rows and chain

    def chained(self, kept: Sequence[bytes]) -> list[Link]:
        """Check the rows against the chain, and return its links."""
        links = list[Link]()
        for data in kept:
            try:
                links.append(hash_chain.unpack(data))
            except SchemaError as error:
                self.wrong(links[-1].seq + 1 if links else 1, f"the link of the chain that follows is damaged: {error}")
        before = hash_chain.begin(self.run, links[0].after) if links else hash_chain.begin(self.run)
        by_seq = {row.seq: row.data for row in self.rows}
        for link in links:
            self._link(before, link, by_seq)
            before = link
        if links and self.last > before.seq:
            self.wrong(
                before.seq + 1, f"{_rows(before.seq + 1, self.last)} not covered by the chain: no leader wrote this"
            )
        return links

    def _link(self, before: Link, link: Link, by_seq: dict[int, bytes]) -> None:
        """Checks that one link of the hash chain follows `before`, and that its rows are all there and unchanged."""
        if link.after != before.seq:
            text = (
                f"the chain jumps from row {before.seq} to row {link.after + 1}: a part of it was removed or replaced"
            )
            self.wrong(min(before.seq, link.after) + 1, text)
        covered = range(link.after + 1, link.seq + 1)
        data = [by_seq[seq] for seq in covered if seq in by_seq]
        if covered and link.after >= self.last:
            return self.wrong(covered[0], f"{_rows(covered[0], link.seq)} missing: the tail was cut off")
        for seq in covered:
            if seq not in by_seq:
                self.wrong(seq, "it is missing")
        if len(data) == len(covered) and hash_chain.linked(before._replace(seq=link.after), data).hash != link.hash:
            what = "it is" if len(covered) == 1 else _rows(covered[0], link.seq)
            self.wrong(covered[0], f"{what} not as written: changed, swapped or inserted")
        return None

    def head(self, data: bytes, links: Sequence[Link], lab_key: str | None) -> Proof | None:
        """Check the chain against its signed head."""
        end = links[-1] if links else None
        try:
            self.summary = json.loads(data)
            if "head" not in self.summary:
                if end is not None:
                    self.wrong(end.seq, "the signed head of the chain is missing")
                return None
            head = hash_chain.unpacked_head(self.summary["head"])
        except (ValueError, TypeError, RecursionError) as error:
            self.wrong(self.last, f"the head of the chain is forged or damaged: {error}")
            return None
        said = head.claims
        if said.get("run") != self.run:
            self.wrong(self.last, f"the head in the store belongs to another run, {said.get('run')!r}")
        if lab_key is None:
            self.notes.append(
                f"the head is signed by {head.key[:16]}…; whether that is the lab's key cannot be checked without the "
                "lab's key file"
            )
        elif head.key != lab_key:
            self.wrong(self.last, f"the head is signed by {head.key[:16]}…, which is not the lab's key {lab_key[:16]}…")
        if end is None or (said.get("seq"), said.get("hash")) != (end.seq, end.hash):
            ends = f"ends at row {end.seq}" if end else "is missing"
            self.wrong(whole(said.get("seq")), f"the signed head is for row {said.get('seq')}, but the chain {ends}")
        return head

    def since(self, saved: Proof, links: Sequence[Link], head: Proof | None) -> None:
        """Check the chain against a head that was saved elsewhere."""
        said = saved.claims
        if said.get("run") != self.run:
            self.wrong(0, f"the saved head belongs to another run, {said.get('run')!r}")
        elif (said.get("seq"), said.get("hash")) not in [(link.seq, link.hash) for link in links]:
            text = f"the saved head is for row {said.get('seq')}, but the current chain does not contain it"
            self.wrong(
                whole(said.get("seq")), f"{text}: the journal was rewritten, or an old copy of the store restored"
            )
        if head is not None and head.key != saved.key:
            self.wrong(self.last, f"the saved head is signed by {saved.key[:16]}…, the current one by {head.key[:16]}…")

    def unchained(self, links: Sequence[Link]) -> Iterator[str]:
        """Report rows without a chain. Labs that give keys to seats also write a chain, so then it must have been
        removed."""
        first = links[0].after + 1 if links else self.last + 1
        if first == 1 or not self.rows:
            return
        where = f"no hash chain before row {first}" if links else "no hash chain"
        if self.keyed and self.keyed < first:
            self.wrong(1, f"{where}, although its seats have keys: the chain was removed")
        else:
            yield f"{where}: written by an early release, so changes there cannot be detected"

    # -- the events

    def fold(self) -> None:
        """Replay the events, and check each against the state before it."""
        for row in self.rows:
            why = self._replay(row)
            if why:
                self.wrong(*why)
                return self.notes.append(f"the rows after {row.seq - 1} were not replayed")
        wanted = summary(self.state) if self.state.started else {}
        wanted.pop("acted", None)  # it only serves later runs, and earlier releases did not write it
        if "goal_check" not in wanted and "goal" not in (self.summary or ()):  # up to 0.12, it came only with a check
            wanted.pop("goal", None)
        differ = sorted(key for key, value in wanted.items() if self.summary and self.summary.get(key) != value)
        if differ:
            self.wrong(self.last, f"the run's summary differs from its journal in {', '.join(differ)}")
        return None

    def _replay(self, row: Row) -> AuditFinding | None:
        """Replay one row. Returns a finding if that is not possible."""
        if row.seq != self.state.seq + 1:
            return AuditFinding(self.state.seq + 1, "it is missing")
        try:
            event = loads(row.data)
            if event.seq != row.seq:
                return AuditFinding(row.seq, f"it has event {event.seq}: rows were removed, inserted or swapped")
            self._look(event)
            if isinstance(event, ev.StepReached) and event.state == "running":
                self._action(event)
            if isinstance(event, ev.ChangeWentWrong | ev.OutcomeRecorded):
                self._verdict(event)
            self.state = evolve(self.state, event)
            if isinstance(event, ev.BallotCast) and event.ballot.choice is Choice.REQUEST_CHANGES:
                self.requests.update(requests_of_people(self.state.proposals[event.proposal]))
        except SchemaError as error:
            return AuditFinding(row.seq, str(error))
        except Exception as error:  # damaged events can cause any error
            return AuditFinding(row.seq, f"it contradicts the rows before it ({error!r})")
        return None

    def _look(self, event: ev.AnyEvent) -> None:
        """Passes an event to the check for its kind, if the audit has one."""
        match event:
            case ev.RunStarted():
                self._seats(event.seq, event.seats)
            case ev.SeatTaken():
                self._seats(event.seq, [event.seat])
            case ev.ProposalMade():
                self._made(event.seq, event.proposal)
            case ev.BallotCast():
                self._ballot(event)
            case ev.AdviceGiven() if event.ballot is not None:
                self._ballot(ev.BallotCast(event.seq, event.at, event.proposal, event.ballot), "advises: ")
            case ev.QuestionAnswered():
                self._answer(event)
            case ev.TurnBegan(occasion="message") if run_options.tells_of_new_goal(self.state, event):
                pass
            case ev.TurnBegan(occasion="message") | ev.CaseRated():
                self._feedback(event)
            case ev.TrialStarted() if self._comes_with_answer(event):
                pass  # nothing runs, and its agent has signed the answer
            case ev.TrialStarted() | ev.CaseTestStarted():
                proof = self._signature(event.seq, _request_for(event), event.at)
                self.votes.append(_vote(event.proposal, event.by, "tried", event.at, event.via, proof, event.proof))
            case ev.ExperimentSubmitted():
                self._experiment(event)
            case ev.ExperimentProposed():
                self._proposed(event)
            case ev.StudyExtended() if event.request is not None:
                self.granted.append(room_to_answer(study_of(self.state), event.at))
            case _:
                self._look_at_decision(event)

    def _comes_with_answer(self, event: ev.TrialStarted) -> bool:
        proposal = self.state.proposals.get(event.proposal)
        return proposal is not None and proposal.is_answer and event.by == proposal.by

    def _look_at_decision(self, event: ev.AnyEvent) -> None:
        match event:
            case ev.ProposalApproved():
                self._approved(event)
            case ev.ProposalApplied():
                self._applied(event)
            case ev.VersionCommitted():
                self._version(event)
            case ev.RulesChanged():
                self._rules(event)
            case ev.VoteHandedOver():
                self._handed_over(event)

    def _seats(self, seq: int, seats: Iterable[Seat]) -> None:
        for seat in seats:
            old = self.state.seats.get(seat.id)
            self.keyed = self.keyed or (seq if seat.key else 0)
            if old is not None and old.key != seat.key:
                self.notes.append(f"row {seq}: {seat.id} has another key from here on, {seat.key[:16] or 'none'}")

    def _made(self, seq: int, p: Proposal) -> None:
        if p.opens or p.evidence:
            self.made[p.id] = seq, p
        if p.renews:
            self._renewal(seq, p)
        else:
            self._proposal(seq, p)

    def _proposal(self, seq: int, p: Proposal) -> None:
        """Verifies a proposal's signature and that its change is the signed one, and adds it to the report."""
        base = next((v.digest for v in self.state.versions if v.number == p.base), p.changeset.base)
        sent = p.sent or replace(p.changeset, base=base)
        edits = "" if p.in_reply_to else p.edits  # the revision of an edit inherits that
        priority = (
            whole(p.proof.claims.get("priority")) if p.proof else p.priority
        )  # the journal has the priority that the role allows
        m = ms.Propose(
            p.at, p.id, sent, p.by, p.reason, priority, p.apply_from, p.raises, p.in_reply_to, proof=p.proof,
            steers=p.steers, notebook=p.notebook or "", node=p.node or "", fix=p.fix, back_to=p.back_to, title=p.title,
            edits=edits,
        )  # fmt: skip
        is_only_note = bool(p.changeset.noted) and replace(p.changeset, notes=FrozenDict()).empty
        is_request = p.kind in ("budget", "tool_call") or (p.is_goal_note and is_only_note)
        asks = p.by == ASKER and is_request and p.proof is None
        if p.evidence is not None:
            proof = self._by_study(seq, p, p.evidence.study)
        else:
            proof = "made by the run" if asks else self._signature(seq, m, p.at)
        if p.sent is not None and p.changeset.digest not in _fitted_digests(self.state, p, sent):
            self.wrong(seq, f"the change of {p.id} differs from the one that {p.by} has signed")
        self.votes.append(_vote(p.id, p.proposer, "proposed", p.at, "", proof, p.proof))

    def _by_study(self, seq: int, p: Proposal, study: str) -> str:
        """Checks that a proposal's study was opened, which stands in for a signature. Returns the proof's text."""
        if study not in opened(self.state):
            self.wrong(seq, f"{p.id} claims to come from the study {study}, which was never opened")
            return "forged"
        return f"made by study {study}, opened by {openings(self.state)[study].id}"

    def _experiment(self, event: ev.ExperimentSubmitted) -> None:
        """Name the approval under which an experiment ran, and check that it stayed within it."""
        state, one = self.state, event.experiment
        study = study_of(state)
        m = ms.SubmitExperiment(
            one.at, one.by, one.change, one.parent, one.reason, one.look, event.proof, one.summary, one.authors
        )
        seat = state.seats.get(one.by)
        if one.origin and seat is not None and seat.human:  # like the choice of an experiment, it has no signature
            proof, over = "a smaller proposal", None
        else:
            proof = "named by the study" if seat is None else self._signature(event.seq, m, event.at)
            over = closed(state, bool(one.look))
        changed = overstep(study.terms, state.dag, state.inputs, one.change, one.look)
        if (outside := barred(state, one.by) or over or changed) is not None:
            self.wrong(event.seq, f"{one.id} is outside of what {study.opening} allows: {outside.message}")
        verb = "looked" if one.look else "experimented"
        self.votes.append(_vote(study.opening, one.by, f"{verb} ({one.id})", event.at, "", proof, event.proof))

    def _proposed(self, event: ev.ExperimentProposed) -> None:
        """Work out again what a study had to propose at this point."""
        study = study_of(self.state)
        if (chosen := study.experiments.get(study.proposing)) is None:
            return
        fits = first_fits(self.state, chosen) if study.control is None else fits_of(self.state, chosen)
        if not (fits.missing or fits.comparison):
            finding = finding_for(self.state, chosen, fits, event.at)
            self.sent[finding.id] = finding

    def against(self, study: _Audit) -> Iterator[AuditFinding]:
        """Check this run's journal against that of one of its studies."""
        opening, found = openings(self.state)[study.run], study.state.study
        seq, terms = self.made[opening.id][0], extended_terms(self.state, study.run)
        for extension in study.granted:
            terms = extension.added_to(terms)
        if found is not None and isclose(found.terms.seconds, terms.seconds):  # they were added in another order
            terms = replace(terms, seconds=found.terms.seconds)
        if found is not None and not self.requests.issuperset(found.requests):
            yield AuditFinding(seq, f"study {study.run} was reopened for a request that no person has made")
        if found is None or (found.terms, found.opening) != (terms, opening.id):
            yield AuditFinding(
                seq, f"the journal of study {study.run} does not have the terms that {opening.id} approved"
            )
        elif study.state.dag.digest not in [v.digest for v in self.state.versions if v.number == terms.version]:
            yield AuditFinding(seq, f"study {study.run} did not start from v{terms.version}, as {opening.id} says")
        for seq, p in self.made.values():
            if p.evidence is None or p.evidence.study != study.run or p.renews:
                continue
            if (sent := study.sent.get(p.id)) is None:
                yield AuditFinding(seq, f"{p.id} is not in the journal of study {study.run}")
                continue
            if replace(p.sent or p.changeset, base=sent.changeset.base).digest != sent.changeset.digest:
                yield AuditFinding(
                    seq, f"the change of {p.id} is not that of {sent.evidence.experiment} in {study.run}"
                )
            if not _agrees(p.evidence, sent.evidence) or any(one not in sent.made for one in p.made):
                yield AuditFinding(seq, f"the evidence or the results of {p.id} differ from the journal of {study.run}")

    def _renewal(self, seq: int, p: Proposal) -> None:
        """Checks that a renewal is a copy of the expired proposal, whose signature covers it."""
        same = is_copy(self.state, p)
        if not same:
            self.wrong(seq, f"{p.id} is not a copy of the expired proposal {p.renews}")
        self.votes.append(_vote(p.id, p.by, "proposed", p.at, "", f"renews {p.renews}" if same else "BAD", None))

    def _ballot(self, event: ev.BallotCast, prefix: str = "") -> None:
        """Verifies a ballot's signature, or the default behind it, and adds it to the report."""
        b: Ballot = event.ballot
        dict(json.loads(b.arguments or "{}"))  # damaged ones are a finding of this row, and not an error later
        if b.choice is Choice.ABSENT and b.via == "lab":
            proof = "made by the lab"
        elif b.via == BY_DEFAULT and b.proof is None:
            proof = self._default(event)
        elif b.via == BY_EDIT and b.proof is None:
            proof = self._edit(event)
        else:
            m = ms.CastBallot(b.at, event.proposal, b.voter, b.choice, b.reason, b.via, b.nodes, proof=b.proof)
            m = replace(m, most_lost=b.most_lost, most_cost=b.most_cost, in_bulk=b.in_bulk)
            m = replace(m, arguments=b.arguments, for_all=b.for_all, checks=b.checks, missed_pictures=b.missed_pictures)
            proof = self._signature(event.seq, m, b.at)
        said = f"{b.choice.value}, for all" if b.for_all else b.choice.value
        self.votes.append(_vote(event.proposal, b.voter, prefix + said, b.at, b.via, proof, b.proof))

    def _edit(self, event: ev.BallotCast) -> str:
        """Checks the no that comes with a person's edit, whose signature stands for it."""
        edits = map(self.state.proposals.__getitem__, self.state.proposals[event.proposal].edited_by)
        if event.ballot.choice is Choice.REJECT and any(edit.by == event.ballot.voter for edit in edits):
            return "follows from the voter's edit"
        self.wrong(event.seq, f"the ballot of {event.ballot.voter} is not signed, and follows from no edit")
        return "BAD"

    def _answer(self, event: ev.QuestionAnswered) -> None:
        """Verifies an answer's signature, or that its default was due, and adds it to the report."""
        question = self.state.questions[event.question]
        if event.via == BY_DEFAULT and event.proof is None:
            in_time = question.due is None or event.at < question.due
            if in_time:
                self.wrong(event.seq, f"the default of {question.id} counted before its deadline")
            proof = "BAD" if in_time else "default of its node"
        else:
            m = ms.AnswerQuestion(event.at, question.id, event.by, event.value or "", event.via, proof=event.proof)
            proof = self._signature(event.seq, m, event.at)
        said = "default" if event.value is None else event.value
        self.votes.append(_vote(question.id, event.by, said, event.at, event.via, proof, event.proof))

    def _feedback(self, event: ev.TurnBegan | ev.CaseRated) -> None:
        if isinstance(event, ev.TurnBegan):
            told = ms.TellAgent(event.at, event.by, event.agent, event.text, event.via, event.proof)
            self._signature(event.seq, told, event.at)
            return
        m = ms.RateCase(event.at, event.by, event.key, event.rating, event.via, event.proof)
        proof = self._signature(event.seq, m, event.at)
        said = "removed the rating" if event.rating is None else f"rated {event.rating.value}"
        self.votes.append(_vote(f"case {event.key}", event.by, said, event.at, event.via, proof, event.proof))

    def _default(self, event: ev.BallotCast) -> str:
        """The proof of a ballot that a deadline has cast: the deadline has passed, and the voter had chosen this
        default."""
        proposal = self.state.proposals[event.proposal]
        b, electorate = event.ballot, proposal.electorate
        seat = next((seat for seat in electorate.seats if seat.id == b.voter), None) if electorate else None
        due = deadline_of(self.state.policy_for(proposal), electorate) if electorate else None
        if seat is not None and seat.otherwise == b.choice and due is not None and b.at >= due:
            return "default of its voter"
        self.wrong(event.seq, f"the ballot of {b.voter}: the deadline had not passed, or the voter had no such default")
        return "BAD"

    def _signature(self, seq: int, m: Signable, at: float) -> str:
        """The proof that a message is from its agent, in words."""
        kinds: dict[type, str] = {ms.CastBallot: "the ballot", ms.AnswerQuestion: "the answer", ms.TryOut: "the trial"}
        kinds[ms.SubmitExperiment] = "the experiment"
        kinds[ms.RateCase] = "the rating"
        kinds[ms.TellAgent] = "the message"
        what = f"{kinds.get(type(m), 'the proposal')} of {m.by}"
        if m.by not in self.state.seats:
            self.wrong(seq, f"{what}: {m.by} is not a member of this run")
            return "not a member"
        proof = m.proof
        why = why_invalid(self.state, m, at)
        if proof is not None and not good(proof):
            self.wrong(seq, f"{what}: the signature does not match the signed text")
        elif proof is not None and not is_canonical(proof.text):
            self.wrong(seq, f"{what}: the signed text is not canonical JSON")
        elif why is not None:
            self.wrong(seq, f"{what}: {why.message}")
        elif proof is None:
            return UNSIGNED
        else:
            return f"signed {proof.key[:12]}…"
        return "BAD"

    def _approved(self, event: ev.ProposalApproved) -> None:
        proposal = self.state.proposals[event.proposal]
        if missing := sorted({own.name for own in own_parts(self.state.policy_for(proposal)) if own.loaded is None}):
            note = f"the policy has custom code ({', '.join(missing)}), so its decisions were not checked"
            self.notes += [] if note in self.notes else [note]
            return
        verdict = proposal.tally(self.state.policy_for(proposal), event.at).opinion.verdict
        if verdict not in (Verdict.YES, Verdict.NONE):
            self.wrong(event.seq, f"{proposal.id} was approved, although its ballots say {verdict.value}")

    def _applied(self, event: ev.ProposalApplied) -> None:
        proposal = self.state.proposals[event.proposal]
        if proposal.call is not None and proposal.state is not ProposalState.APPROVED:
            self.wrong(event.seq, f"the call of {proposal.id} was let through without an approval")

    def _rules(self, event: ev.RulesChanged) -> None:
        proposal = self.state.proposals[event.proposal]
        is_used = any(replaced.proposal == proposal.id for replaced in self.state.earlier_rules)
        if proposal.state is not ProposalState.APPLIED or not proposal.approved or is_used:
            self.wrong(event.seq, f"the rules of {proposal.id} were set without an approval")
        self.notes.append(f"row {event.seq}: the rules of {proposal.id} hold from here on ({proposal.summary})")

    def _handed_over(self, event: ev.VoteHandedOver) -> None:
        old = self.state.proposals[event.proposal].electorate
        if old is None or not old.rule_changes < event.electorate.rule_changes == len(self.state.earlier_rules):
            self.wrong(event.seq, f"{event.proposal} got other voters, although the rules had not changed")

    def _action(self, event: ev.StepReached) -> None:
        correction = event.step.correction
        if (proposal := self.state.proposals.get(event.request)) is not None:
            is_approved = correction == proposal.correction
        else:  # a retry, which has no vote of its own
            is_approved = correction is None or any(correction == p.correction for p in self.state.proposals.values())
        if not is_approved:
            self.wrong(event.seq, f"{event.step.name} ran with other arguments than were approved")

    def _verdict(self, event: ev.ChangeWentWrong | ev.OutcomeRecorded) -> None:
        """Checks a verdict on a queue's change against its cases, since it moves the weights of votes."""
        due = [due_outcome(self.state, watch, event.at) for watch in queue_of(self.state).watches]
        if event.outcome not in due:
            self.wrong(event.seq, f"the verdict on {event.proposal} does not follow from the cases of the journal")
        self.verdicts.append(event.outcome)

    def _version(self, event: ev.VersionCommitted) -> None:
        proposal = self.state.proposals[event.proposal]
        if proposal.version != event.version:
            became = f"became v{proposal.version}" if proposal.version else f"is {proposal.state}"
            self.wrong(event.seq, f"v{event.version} refers to proposal {proposal.id}, which {became}")
        if event.version != self.state.version + 1:
            self.wrong(event.seq, f"v{event.version} follows v{self.state.version}")
        if event.changeset.digest not in (proposal.changeset.digest, _fitted_on_approval(proposal, self.state)):
            self.wrong(event.seq, f"v{event.version} differs from the change that was voted on as {proposal.id}")


def _request_for(event: ev.TrialStarted | ev.CaseTestStarted) -> ms.TryOut:
    if isinstance(event, ev.TrialStarted):
        return ms.TryOut(event.at, event.proposal, event.by, event.via, "", event.sample, event.proof, event.plan)
    return ms.TryOut(
        event.at, event.proposal, event.by, event.via, proof=event.proof, cases=event.cases, budget=event.budget
    )


def _vote(id_: str, who: str, said: str, at: float, via: str, words: str, proof: Proof | None) -> Vote:
    return Vote(id_, who, said, at, via, words, proof.key if proof else "", proof.counter if proof else 0)


def _agrees(stated: Evidence, derived: Evidence) -> bool:
    """Return whether a proposal's evidence is what its study's journal gives, apart from what the run adds."""
    if derived.control is not None:
        return replace(stated, why=derived.why, holdout_uses=derived.holdout_uses, outdated="") == derived
    # Release 0.2 had no control, fewer figures, and other rules for a verdict, all of which followed the interval.
    verdicts = {verdict_of(stated.best, stated.interval), "unclear" if stated.interval else "unchecked"}
    same_interval = stated.interval in (None, derived.interval)
    return stated.verdict in verdicts and same_interval and _released(stated) == _released(derived)


def _released(evidence: Evidence) -> tuple[object, ...]:
    """Return the figures that release 0.2 has recorded."""
    steps = [replace(step, noise=None) for step in evidence.steps]
    search = evidence.experiment, evidence.objective, evidence.best, evidence.before, evidence.after, evidence.tried
    holdout = evidence.holdout, evidence.holdout_before, evidence.holdout_after
    return search, holdout, steps, evidence.is_best, evidence.isolated, evidence.confined, evidence.cuts


def _fitted_digests(state: RunState, proposal: Proposal, sent: Changeset) -> list[bytes]:
    """The digests that a signed change may have after it was fitted to the latest version."""
    names = proposal.changeset.intent.generated
    named = renamed(sent, {name: names.get(first, name) for first, name in sent.intent.generated.items()})
    merged = with_merged_params(state, replace(proposal, changeset=named), lambda operation, spec: True)
    # Release 0.9 and earlier dropped an equal node even if the graph had other inputs for it.
    in_graph = {
        name for name in sent.added if name in state.dag and state.dag.nodes[name].digest == sent.nodes[name].after
    }
    fused = replace(sent, nodes={name: node for name, node in sent.nodes.items() if name not in in_graph})
    rebased = (rebased_with_code(state, replace(proposal, changeset=merged)), fused.rebase(state.dag))
    return [change.digest for change in rebased if isinstance(change, Changeset)]


def _fitted_on_approval(proposal: Proposal, state: RunState) -> bytes | None:
    """The digest of a change without what others have added first, and of a reload with its late nodes.

    Its answers follow the decisions that were applied meanwhile. It is None if more differs."""
    rebased = proposal.changeset.rebase(state.dag)
    if not isinstance(rebased, Changeset) or not keeps_ballots(state, rebased, proposal.changeset):
        return None
    if rebased.reloads:
        rebased = with_late_nodes(state, rebased, proposal)
    return with_decisions(state, proposal, rebased).digest if isinstance(rebased, Changeset) else None


def _rows(first: int, last: int) -> str:
    return f"row {first} is" if first == last else f"rows {first}-{last} are"
