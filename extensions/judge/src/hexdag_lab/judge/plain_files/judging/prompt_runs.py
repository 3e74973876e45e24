"""`PromptRuns`: the further runs of a file that calls a model, and of its earlier versions."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import counted, spell_cost
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.evidence.finding import Finding, caution, remark
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.judge.plain_files.facts.result import CheckOutcome
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.prompts.answer_table import AnswerTable
from hexdag_lab.judge.plain_files.prompts.asking import CallAllowance, MissingRequest, broker_door, enter_with_door
from hexdag_lab.judge.plain_files.prompts.calls import RecordedAnswers, RecordedCall, by_digest, cost_of
from hexdag_lab.judge.plain_files.prompts.figures import main_score_of
from hexdag_lab.judge.plain_files.prompts.kernel_calls import is_unrecorded_kernel
from hexdag_lab.judge.plain_files.prompts.scored_pass import ScoredPass, ScoreName
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode

from .prompt_process import ReplayJob, ask_for_version, replay_version
from .reruns import Reruns
from .version_runs.process import FirstScore
from .version_runs.read_tables import TableFiles
from .version_runs.scored_run import ScoredRun


class PromptRuns:
    """Each method raises `Refused` if its version does not run, has no score, or would cost too much.

    Args:
        calls: Those of the file's first run.
        reruns: For other versions.

    Attributes:
        of_file: For the file as it is.
        sent: The calls that all its further runs have paid for.
    """

    def __init__(self, calls: Sequence[RecordedCall], reruns: Reruns, table: AnswerTable) -> None:
        self.table = table
        self.sent: list[RecordedCall] = []
        self._calls = calls
        self._sent = [call for call in calls if not call.receipt.replayed]
        self._reruns = reruns
        recorded = reruns.recorded
        self._request = recorded.request
        # This very code has just run with all of the user's rights, so its replay needs no further yes.
        self.of_file = Reruns(recorded, None) if reruns.obstacle else reruns

    def read_file(self) -> ScoredPass:
        """Return the pass that the file has made."""
        metric, _, rival = self._request.metric.partition(":")
        job = ReplayJob(by_digest(self._calls), self._calls, ScoreName(metric, self._request.cell, rival))
        result = _replay(self.of_file, Variant(), job)
        if isinstance(result, ScoredPass):
            return result
        text = f"{self._request.file.name} sends other requests each time that it runs, so its rows cannot be followed"
        raise Refused(text, rule="no-rows", fix="give a seed to whatever draws its rows or its examples")

    def remarks_on_spending(self) -> Iterator[Finding]:
        """Say what the file and its base have sent. The price of a pass also counts what was replayed."""
        if not self._sent:
            return
        text = f"This check has sent {counted(len(self._sent), 'call')}"
        cost = cost_of(self._sent, self.table.models)
        if cost.dollars:
            text += f", for {spell_cost(cost.dollars, is_estimate=cost.is_estimate)}"
        if is_notebook(self._request.file.name) and is_unrecorded_kernel():
            text += ", besides those of your cells. To pay only once, put `%load_ext hexdag_lab` in your first cell"
        yield remark("model_calls", text)

    def allow(self, cost: float | None) -> CallAllowance:
        """Return what one comparison may spend."""
        return CallAllowance(self._calls, self.table.models, cost, self.table.addresses())

    def ask_again(self, scored: ScoredPass, allowance: CallAllowance) -> ScoredPass:
        """Return the pass of the file with another try for each call that has failed by chance."""
        answered = [call for call in self._calls if not call.is_transient]
        job = ReplayJob(by_digest(answered), answered, scored.name)
        return self._complete(self.of_file, Variant(), job, allowance, "Your file")

    def read_base(self, base: BaseCode, scored: ScoredPass, allowance: CallAllowance | None) -> ScoredPass:
        """Return the pass of another version, beside that of the file. Without an allowance, nothing is sent."""
        wanted = scored.name if self._request.cell else scored.name._replace(number=None)
        if not (self._request.cell or self._request.metric):  # of several prompts, each version has its own best
            wanted = wanted._replace(rival="")
        job = ReplayJob(self.table.answers_beside(scored.calls), (), wanted)
        variant = Variant(base.cells, base.modules, settings=base.settings)
        return self._complete(self._reruns, variant, job, allowance, base.name)

    def _complete(
        self, reruns: Reruns, variant: Variant, job: ReplayJob, allowance: CallAllowance | None, name: str
    ) -> ScoredPass:
        """Replay a version, and first ask the model for any missing answers if `allowance` permits it."""
        result = _replay(reruns, variant, job)
        if isinstance(result, ScoredPass):
            return result
        if allowance is None:
            raise Refused(f"the answers of {name} are no longer recorded", rule="cost")
        sent = self._ask(reruns, variant, job, allowance, result, name)
        job = job._replace(answers=_with_calls(job.answers, sent), own_calls=[*job.own_calls, *sent])
        result = _replay(reruns, variant, job)
        if isinstance(result, ScoredPass):
            return result
        raise Refused(f"{name} sends other requests each time that it runs", rule="cell-fails")

    def _ask(
        self,
        reruns: Reruns,
        variant: Variant,
        job: ReplayJob,
        allowance: CallAllowance,
        missing: Sequence[MissingRequest],
        name: str,
    ) -> list[RecordedCall]:
        """Run a version with access to the model, record the calls that it sends, and return them."""
        routes = allowance.routes_for(missing, name)
        first = len(allowance.sent)
        try:
            with (
                broker_door(allowance, routes, name) as address,
                reruns.start(ask_for_version, variant, job, wrap_enter=partial(enter_with_door, address)) as process,
            ):
                process.receive()
        finally:  # also after an interrupt, nothing is paid twice
            sent = allowance.sent[first:]
            self._sent += sent
            self.sent += sent
            answers = _with_calls(job.answers, sent)
            self.table.add(call for digest in by_digest(sent) for call in answers[digest])
        return sent


def outcome_with(first: CheckOutcome, scored: ScoredPass | Refused, file: str, models: Models) -> CheckOutcome:
    """Return what the first run has shown, with what its replay adds."""
    if isinstance(scored, ScoredPass):
        findings = [replace(finding, file=finding.file or file) for finding in scored.findings]
        return first._replace(findings=(*findings, *first.findings), score=main_score_of(scored, models), failure=None)
    findings = [caution("model_calls", f"Its rows were not followed, because {scored.message}", scored.fix)]
    if failed := [call for call in first.calls if call.has_failed]:
        text = f"{len(failed):,} of its {counted(len(first.calls), 'call')} have failed ({failed[-1].receipt.error})"
        findings.append(caution("failed_calls", text, "see that the server answers, and check again"))
    score = first.score
    if score is not None and first.calls:
        score = replace(score, cost=cost_of(first.calls, models))
        if score.rows and 2 * score.rows < len(first.calls):
            text = f"This score is of {counted(score.rows, 'row')}, but the file makes {len(first.calls):,} calls"
            findings.append(remark("metric", f"{text}, so it may be that of one group"))
    return first._replace(findings=(*(replace(one, file=file) for one in findings), *first.findings), score=score)


def describe_pass(scored: ScoredPass | Refused) -> FirstScore:
    """Return what the history needs of a pass."""
    if not isinstance(scored, ScoredPass):
        return FirstScore(ScoredRun())
    files = TableFiles(scored.row_files, is_located=True, rows=len(scored.rows))
    return FirstScore(ScoredRun(), use=HoldoutUses(scored.rows_key(), scored.predictions_key()), table_files=files)


def _replay(reruns: Reruns, variant: Variant, job: ReplayJob) -> ScoredPass | list[MissingRequest]:
    with reruns.start(replay_version, variant, job) as process:
        result: ScoredPass | list[MissingRequest] = process.receive()
    return result


def _with_calls(answers: RecordedAnswers, calls: Sequence[RecordedCall]) -> RecordedAnswers:
    more = {digest: [*answers.get(digest, ()), *equal] for digest, equal in by_digest(calls).items()}
    return {**answers, **more}
