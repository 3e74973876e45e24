"""Prepares the study of a file that scores a language model: its halves, its inputs, and what it may call."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.secrets import is_secret_name
from hexdag_lab.core.base.wording import dollars
from hexdag_lab.core.dag.cells import ROW_INPUTS
from hexdag_lab.core.evidence.finding import Finding, Option, caution
from hexdag_lab.core.evidence.row_changes import CostOfPass
from hexdag_lab.core.runs.model_calls import ModelRoute, Models, advise_price
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import PromptFacts
from hexdag_lab.core.studies.prompt_literals import is_code
from hexdag_lab.core.studies.terms import StudyCalls
from hexdag_lab.judge.file_changes.history.settings import path_of
from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.judging.first_stage import PlannedPrompt
from hexdag_lab.judge.plain_files.judging.folds.prepared_file import PreparedFile
from hexdag_lab.judge.plain_files.judging.prompt_plan import cost_of_rows, with_halves
from hexdag_lab.judge.plain_files.judging.reruns import readable_inputs
from hexdag_lab.judge.plain_files.prompts.answer_table import MAX_AGE_SECONDS
from hexdag_lab.judge.plain_files.prompts.asking import MissingRequest
from hexdag_lab.judge.plain_files.prompts.halves import Halves, counted_rows, deal_rows
from hexdag_lab.judge.plain_files.running.confinement.child import Sender
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation, seen_from
from hexdag_lab.model_calls.receipts import route_of
from hexdag_lab.model_calls.request import ModelRequest

from .prompt_graph import HalfInput, served_models
from .prompt_pass import HalfPass, PromptProgram

MIN_PASSES = 3  #: of a half that a limit should allow: one experiment, and the verdict with its margin
_READ_VARIABLE = re.compile(r"""(?:getenv\(|environ\.get\(|environ\[)\s*["'](\w+)["']""")


def with_limit(plan: FilePlan, limit: float) -> FilePlan:
    """Return a plan with the dollars that its study may spend. Raises `Refused` if nothing could keep that limit."""
    assert plan.prompt is not None
    plan = plan.with_findings(*_check_limit(plan.prompt.experiment, limit))
    return replace(plan, prompt=plan.prompt and replace(plan.prompt, limit=limit))


def _check_limit(experiment: CostOfPass, limit: float) -> Iterator[Finding]:
    if experiment.dollars is None and not limit:
        text = f"the price of {experiment.models[0]} is unknown, so no call is sure to fit into cost=0"
        raise Refused(text, rule="cost", fix=f"raise the limit, or set the price: {advise_price(experiment.models[0])}")
    if experiment.dollars is not None and limit < MIN_PASSES * experiment.dollars:
        text = f"The limit of {dollars(limit)} may not be enough for one experiment and its verdict"
        yield caution(
            "cost", text, "allow more", Option("cost", round(10 * MIN_PASSES * experiment.dollars + 0.005, 2))
        )


def prepare_prompt(
    planned: PlannedPrompt, models: Models, earlier: PromptFacts | None, allowed: Sandbox | None
) -> PreparedFile:
    """Return the inputs of the study. Nothing is sent. `earlier` is of the file's last study."""
    scored = planned.scored
    reruns = planned.runs.of_file
    halves = deal_rows(counted_rows(scored), earlier)
    # Providers change their models, so older answers are asked again, as for the base of an edit.
    oldest = time.time() - MAX_AGE_SECONDS
    current = tuple(call for call in scored.calls if call.at >= oldest and not call.is_transient)
    variables = _variables_of(reruns.recorded)
    keys = tuple(filter(is_secret_name, variables))
    program = PromptProgram(reruns.recorded, scored, planned.texts, planned.files, current, models, keys)
    program = program._replace(sandbox=_sandbox_for(program, seen_from(planned.plan.directory, allowed)))
    with reruns.start(_send_requests, Variant(), program) as process:
        requests: list[MissingRequest] = process.receive()

    bare = scored._replace(calls=(), findings=())
    served = served_models(call for call in scored.own_calls() if call.at >= oldest)
    inputs = {
        "program": program,
        "open_rows": HalfInput(bare._replace(rows=tuple(halves.open)), served),
        "hidden_rows": HalfInput(bare._replace(rows=tuple(halves.hidden)), served),
        ROW_INPUTS: [row.input for row in scored.rows],
    }
    plan = with_halves(planned.plan, scored, halves, models, earlier)
    calls = _calls_for(program, halves, _routes_of(requests), models)
    return PreparedFile(plan, planned.texts, planned.files, inputs, calls)


def _send_requests(
    send: Sender, isolation: Isolation, run: RecordedRun, variant: Variant, program: PromptProgram
) -> None:
    requests = HalfPass(program, program.cells, program.files).requests()
    send([MissingRequest(request.url, dict(request.headers), request.content) for request in requests])


def _routes_of(requests: list[MissingRequest]) -> tuple[ModelRoute, ...]:
    routes: dict[str, ModelRoute] = {}
    for request in filter(None, (ModelRequest.parse(*each) for each in requests)):
        route = route_of(request)
        routes[route.name] = routes.get(route.name, route).merge(route)
    return tuple(routes.values())


def _calls_for(program: PromptProgram, halves: Halves, routes: tuple[ModelRoute, ...], models: Models) -> StudyCalls:
    """Return the numbers and costs of the study's calls, from the file's own pass, since its run makes none."""
    of_open, of_hidden = (cost_of_rows(program.scored, half, models) for half in halves)
    hidden_cost = Fraction(of_hidden.dollars or 0).limit_denominator(10**9)
    receipts = (call.receipt_at(models) for call in program.scored.calls if not call.has_failed)
    return StudyCalls(
        routes=routes,
        run_calls=len(program.scored.calls),
        experiment_calls=of_open.calls,
        experiment_cost=Fraction(of_open.dollars or 0).limit_denominator(10**9),
        holdout_cost=hidden_cost,
        hidden_cost=hidden_cost,
        unpriced=next((receipt.model for receipt in receipts if receipt.price is None), ""),
        are_made=True,
        recorded=cost_of_rows(program.scored, [*halves.open, *halves.hidden], models),
    )


def _sandbox_for(program: PromptProgram, allowed: Sandbox | None) -> Sandbox | None:
    """Add what the file has read. Only the user's own code runs there, so no agent gets to see it."""
    if allowed is None:
        return None
    recorded = program.recorded
    home = Path(recorded.request.path).parent
    given = {str(path_of(name, home)) for name in program.files if not is_code(name)}
    read = [path for path in readable_inputs(recorded.inputs) if path not in given and not path.endswith(".py")]
    settings = [name for name in _variables_of(recorded) if not is_secret_name(name)]
    return replace(allowed, read=(*allowed.read, *read), env=tuple(dict.fromkeys((*allowed.env, *settings))))


def _variables_of(recorded: RecordedRun) -> list[str]:
    """Return the environment variables that the user's code names, and that are set."""
    code = "\n".join([*recorded.request.file.texts.values(), *recorded.module_texts.values()])
    return sorted(name for name in set(_READ_VARIABLE.findall(code)) if name in os.environ)
