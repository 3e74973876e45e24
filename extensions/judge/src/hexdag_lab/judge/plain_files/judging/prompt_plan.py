"""Plans the study of a file that scores a language model. It runs nothing."""

from __future__ import annotations

import ast
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.cells import is_notebook, statements_of
from hexdag_lab.core.dag.code.lookups import modules_imported
from hexdag_lab.core.dag.code.own_code import THIS, package_of
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.evidence.row_changes import CostOfPass
from hexdag_lab.core.machine.model_calls.passes import MAX_FAILED_SHARE
from hexdag_lab.core.runs.files import Files
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import CellNames, CodeContext, FirstRunFacts, HoldoutUses, PromptFacts
from hexdag_lab.core.studies.terms import DEFAULT_COST
from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun
from hexdag_lab.judge.plain_files.facts.result import CheckOutcome
from hexdag_lab.judge.plain_files.prompts.calls import cost_of
from hexdag_lab.judge.plain_files.prompts.changeable import find_changeable
from hexdag_lab.judge.plain_files.prompts.figures import group_rows
from hexdag_lab.judge.plain_files.prompts.halves import Halves, counted_rows, deal_rows, keys_of
from hexdag_lab.judge.plain_files.prompts.scored_pass import AnsweredRow, ScoredPass
from hexdag_lab.judge.plain_files.source.cells import PlainFile

from .folds.prepared_file import PreparedFile

MIN_ROWS = 60  #: half of them judge, and fewer than thirty can prove next to nothing
MIN_GROUPS = 4  #: each half needs two for an interval
MAX_TITLE_LENGTH = 40
OWN_PACKAGES = ("genai_prices.data", f"{THIS}.judge.plain_files.study.prompt_graph")  #: that each experiment needs


def plan_prompt_study(
    recorded: RecordedRun, scored: ScoredPass, outcome: CheckOutcome, sources: Files, models: Models
) -> PreparedFile:
    """Return the plan with the code that may change. Raises `Refused` if the file does not fit a study."""
    request = recorded.request
    file = request.file
    refuse_unfit(file.name, scored, outcome.findings, models)
    texts, cells, files = find_changeable(request, recorded.module_texts, recorded.inputs, scored)
    last = max(cells, default=0)
    if cells and not is_notebook(file.name):
        last += len(lines_of(cells[last])) - 1
    may_change = min(cells, default=0), last
    position = scored.name.number or 0
    packages = _packages_of(recorded)
    plan = FilePlan(
        file=file.name,
        path=request.path,
        directory=request.directory,
        metric=scored.name.metric,
        value=scored.value,
        cell=position,
        call=scored.name.metric,
        best=scored.best,
        may_change=may_change,
        train_rows=0,
        test_rows=0,
        folds=1,
        files=tuple(sorted(files)),
        model_name=", ".join(cost_of(scored.own_calls(), models).models),
        label=scored.label_name,
        is_perfect=outcome.score is not None and outcome.score.is_perfect,
        context=_context_of(file, may_change, position),
        first_run=FirstRunFacts(None if outcome.inputs.is_copied else "none", packages=packages, sources=sources),
        cell_names=CellNames(file.prompts, tuple(_first_lines(file, cells))),
        uses=HoldoutUses(scored.rows_key(), scored.predictions_key()),
        prompt=PromptFacts(texts, CostOfPass(0, None, 0.0), float(DEFAULT_COST)),
    )
    plan = with_halves(plan.with_findings(*outcome.findings), scored, deal_rows(counted_rows(scored)), models)
    return PreparedFile(plan, cells, files, {})


def with_halves(
    plan: FilePlan, scored: ScoredPass, halves: Halves, models: Models, earlier: PromptFacts | None = None
) -> FilePlan:
    """Return a plan with the sizes of the halves, and with what an experiment costs."""
    assert plan.prompt is not None
    cost = cost_of_rows(scored, halves.open, models)
    prompt = replace(
        plan.prompt,
        experiment=cost,
        open_rows=keys_of(halves.open, "" if earlier is None else earlier.open_rows),
        hidden_rows=keys_of(halves.hidden, "" if earlier is None else earlier.hidden_rows),
    )
    return replace(plan, train_rows=len(halves.open), test_rows=len(halves.hidden), seconds=cost.seconds, prompt=prompt)


def cost_of_rows(scored: ScoredPass, rows: Sequence[AnsweredRow], models: Models) -> CostOfPass:
    """Return what a pass over some of the rows costs."""
    return cost_of(scored._replace(rows=tuple(rows)).own_calls(), models)


def refuse_unfit(name: str, scored: ScoredPass, findings: Sequence[Finding], models: Models) -> None:
    """Raise `Refused` if a study could prove nothing about a pass."""
    for finding in findings:
        if finding.spoils_score:
            text = f"the score of {name} cannot be trusted. {replace(finding, advice='', honest_value=None)}"
            raise Refused(text.removesuffix("."), rule="baseline", fix=finding.advice)
    rows = counted_rows(scored)
    if len(rows) < MIN_ROWS:
        text = f"{name} scores {counted(len(rows), 'row')}, and a study needs {MIN_ROWS}, because half of them judge"
        raise Refused(text, rule="few-rows", fix="label more rows, or edit the prompt yourself and check each edit")
    if len(set(group_rows([rows]))) < MIN_GROUPS:
        text = f"the rows of {name} share so few calls that they cannot be dealt in two"
        raise Refused(text, rule="few-rows", fix="ask about fewer rows in each call")
    if (failed := sum(row.failure == "transient" for row in rows)) > MAX_FAILED_SHARE * len(rows):
        text = f"the calls for {failed:,} of the {len(rows):,} rows of {name} have failed"
        raise Refused(text, rule="baseline", fix="try again when the server answers; only the failed calls are sent")
    if not (scored.is_probed or scored.judge_calls):
        text = f"the labels of {name} could not be followed, so a leak cannot be ruled out"
        raise Refused(text, rule="baseline", fix="keep each row's text and its label in one record")
    if not (models.text and models.replay):
        text = "the study of a prompt rests on recorded answers, which this lab does not use"
        raise Refused(text, rule="study", fix="leave text=False and replay=False out of hx.Models(…)")


def _context_of(file: PlainFile, may_change: tuple[int, int], score: int) -> CodeContext:
    """Return the code around the changeable cells, by which a later call recognises the studied file."""
    first, last = may_change
    below = file.between(last + 1, score if is_notebook(file.name) else sys.maxsize)
    above = file.above(first).text() if first else ""
    return CodeContext(above=above, below=masked_code("\n".join(below.values())))


def _first_lines(file: PlainFile, cells: dict[int, str]) -> Iterator[tuple[int, str]]:
    for number, text in cells.items() if is_notebook(file.name) else ():
        lines = (line.strip() for line in masked_code(text).splitlines())
        line = next((line for line in lines if line and not line.startswith("#")), "")
        yield number, line if len(line) <= MAX_TITLE_LENGTH else f"{line[: MAX_TITLE_LENGTH - 1]}…"


def _packages_of(recorded: RecordedRun) -> tuple[str, ...]:
    """Return the installed libraries that the file imports, which the sandbox's server loads once for all runs."""
    nodes: list[ast.AST] = [statement.node for statement in recorded.request.file.statements()]
    nodes += [node for text in recorded.module_texts.values() for node in statements_of(text)]
    uses = modules_imported([part for node in nodes for part in ast.walk(node)])
    others = {*sys.stdlib_module_names, *map(package_of, recorded.modules), THIS}
    home = Path(recorded.request.path).parent
    packages = set(OWN_PACKAGES)
    for name in (use.module for use in uses if not use.level and package_of(use.module) not in others):
        with suppress(ImportError, ValueError):
            if find_spec(package_of(name)) is not None and not (home / f"{package_of(name)}.py").exists():
                packages.add(name)
    return tuple(sorted(packages))
