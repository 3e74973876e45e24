"""Starts the run of a prepared file, and opens the study on it."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import pairwise
from pathlib import Path

from hexdag_lab.agents import name_of
from hexdag_lab.core.base.errors import HexdagError, Refused, RunFailed
from hexdag_lab.core.dag.cells import ANSWERS, CELLS, is_notebook
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.dag.options import exact
from hexdag_lab.core.machine.studies.notes import latest_notes
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import RequestKeys
from hexdag_lab.judge.file_changes.tidying.whole_file import read_whole_file
from hexdag_lab.judge.plain_files.judging.folds.prepared_file import PreparedFile
from hexdag_lab.judge.plain_files.running.confinement.isolation import seen_from
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.source.run_all import code_digest, options_digest
from hexdag_lab.lab import Lab, Run, Study
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.study.opening import agents_for, open_study
from hexdag_lab.lab.study.terms import StudyRequest

from .cluster import STAY_HERE, with_worker_memory
from .earlier_studies import studies_of_file
from .options import StudyOptions


def start_file_run(lab: Lab, prepared: PreparedFile, run_id: str | None = None) -> Run:
    """Start the run of a prepared file, and wait for its baseline."""
    from .graph import graph, spread_folds  # pandas takes a while to load
    from .prompt_graph import prompt_graph

    connection = connection_of(lab)
    make_graph = graph if prepared.plan.prompt is None else prompt_graph
    dag = make_graph(prepared.plan.file, prepared.texts, prepared.files)
    # On one machine, a process for each fold costs more than it gains.
    if connection.cluster is not None and prepared.plan.prompt is None:
        dag = spread_folds(dag, len(prepared.inputs["folds"].fits))
        dag = with_worker_memory(dag, prepared.plan)
    run = lab.start(dag, prepared.inputs, run_id)
    try:
        run.wait()
    except KeyboardInterrupt:
        with suppress(HexdagError):  # it has just ended
            run.cancel()  # the next call starts another run
        raise
    except RunFailed as error:
        if connection.cluster is not None:  # the preparation has computed the same on this machine
            text = f"the cluster cannot compute {prepared.plan.call}: {error}"
            versions = connection.other_versions(prepared.plan.first_run.packages)
            fix = versions or f"see the logs of its workers, or {STAY_HERE}"
            raise Refused(text, rule="baseline", fix=fix) from None
        rows = "folds of the training rows" if prepared.plan.prompt is None else "each half of the rows"
        text = f"{prepared.plan.call} cannot be computed on {rows}: {error}"
        raise Refused(text, rule="baseline", fix="choose another score, or use more rows") from None
    if connection.cluster is not None:
        connection.keep_results_of(run.id)  # or a lost worker would take the baseline along
    return run


def open_file_study(
    lab: Lab, run: Run, request: FileRequest, prepared: PreparedFile, options: StudyOptions, *, is_shown: bool = False
) -> Study:
    """Open the study of a file on its run. `is_shown`: a view has its warnings, so they are not printed."""
    connection = connection_of(lab)
    earlier = studies_of_file(lab, prepared.plan.path)
    plan = _with_request(prepared, request, options)
    plan = replace(plan, earlier_studies=sum(study.proposal is not None for study in earlier))
    if plan.first_run.sources is not None:
        sources = replace(plan.first_run.sources, home=connection.site.home)
        plan = replace(plan, first_run=replace(plan.first_run, sources=sources))
    asked = StudyRequest(
        objective=f"score.{plan.metric}",
        may_change=(CELLS,),
        best=None,
        holdout="test_score",
        agents=agents_for(connection, run.id, options.team(lab.agents, plan)),
        goal=options.goal,
        experiments=options.max_experiments,
        seconds=options.time_limit_for(plan),
        timeout=options.timeout_for(plan),
        sandbox=seen_from(plan.directory, options.allowed),
        repeats=options.repeats,
        plan=plan,
        earlier_notes=latest_notes(earlier[-1].notes) if earlier else (),
        is_shown=is_shown,
        reviewers=options.reviewers,
    )
    if plan.prompt is not None:
        asked = asked._replace(
            sandbox=options.allowed and prepared.inputs["program"].sandbox,
            repeats=None,
            cost=exact(plan.prompt.limit, "cost"),
            shares_rows=True,
            row_callers=ANSWERS,
            calls=prepared.calls,
        )
    return open_study(connection, run.id, asked, name_of(options.by or lab.owner))


def _with_request(prepared: PreparedFile, request: FileRequest, options: StudyOptions) -> FilePlan:
    """Record what a later call needs to tell whether the user's code or wishes have changed."""
    plan = prepared.plan
    keys = RequestKeys(
        arguments=options.digest(request),
        options=options_digest(request),
        code_digest=code_digest(request.file.texts.values()),
        is_short_search=options.is_short_search,
    )
    gaps = gaps_between(request.file.name, request.file.texts, prepared.texts)
    whole = read_whole_file(
        Path(request.path), request.file.texts, prepared.files, is_limited=request.cells is not None
    )
    return replace(plan, request=keys, context=replace(plan.context, gaps=gaps, whole=whole))


def gaps_between(file: str, texts: Mapping[int, str], cells: Mapping[int, str]) -> tuple[str, ...]:
    """Return the code between each changeable cell and the next, without secrets. `texts` has all the file's code."""
    pairs = pairwise(sorted(cells))
    if is_notebook(file):
        return tuple("\n".join(masked_code(texts[n]) for n in texts if above < n < below) for above, below in pairs)
    lines = lines_of(masked_code(texts[1], keep_lines=True))
    return tuple("".join(lines[above - 1 + len(lines_of(cells[above])) : below - 1]) for above, below in pairs)
