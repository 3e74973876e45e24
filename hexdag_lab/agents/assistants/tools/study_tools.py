"""The tools of an agent in a study. Their docstrings are what a model reads.

Whatever its invitation says, an agent sees the rows that the study's code can read: the opening card says so.
"""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

from pydantic import BaseModel, ConfigDict, ValidationError

from hexdag_lab.agents.prompts.context import framed_lines
from hexdag_lab.core.base.errors import DagError, HexdagError, NotAllowed, Refused
from hexdag_lab.core.base.wording import number
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import regions_in
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.fits import fits_of
from hexdag_lab.core.runs.experiment import BASELINE
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.study.builders import Submission
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import Study

from . import row_text, study_text
from .fixes import problem_of
from .pages import WHOLE, Wait
from .source_text import experiment_text
from .text_edits import RegionEdit, apply_edits
from .toolbox import Toolbox, first_images, problems, sentence

STUDY_TOKENS = 10_000  #: the default for `study`, so that a fresh context needs only one page
MOST_AT_ONCE = 50  #: experiments in one call
_ENDED = "the study has ended: `finish_study` shows its outcome"
_GOES_ON = "you are done, and others still work: stop, or call `experiment` with wait= for these and finish again"


class Idea(BaseModel):
    """The arguments of one experiment."""

    model_config = ConfigDict(extra="forbid")

    code: dict[str, str] | None = None
    cells: dict[int, str] | None = None
    files: dict[str, str] | None = None
    edits: list[RegionEdit] | None = None
    params: dict[str, dict[str, Any]] | None = None
    remove: list[str] | None = None
    base: str = "best"
    reason: str = ""


def study(toolbox: Toolbox, run: str = "", study: str = "", tokens: int = STUDY_TOKENS) -> dict[str, Any]:
    """Read this first to improve a score: goal, limits, rules, the best code, its inputs, notes, and what was tried."""
    found = toolbox.study_of(run, study)
    best = found.best
    toolbox.requests_read[found.id] = len(found.requests)
    answer = study_text.overview(found)
    answer["code"] = experiment_text(found, best, "", connection_of(toolbox.lab).shipping)
    answer["inputs"] = study_text.inputs_text(found, best)
    answer |= row_text.wrong_rows(found, best, sees_rows=toolbox.sees_rows)
    answer |= study_text.checks(found) | study_text.history(found) | study_text.notes(found)
    toolbox.notes_read[found.id] = len(found.notes)
    return answer | {"next": "try new ideas with `experiment`, then call `leave_study`" if found.open else _ENDED}


def experiment(
    toolbox: Toolbox,
    code: dict[str, str] | None = None,
    params: dict[str, dict[str, Any]] | None = None,
    remove: list[str] | None = None,
    base: str = "best",
    reason: str = "",
    experiments: list[dict[str, Any]] | None = None,
    wait: list[str] | None = None,
    run: str = "",
    study: str = "",
    cells: dict[str, str] | None = None,
    stop: list[str] | None = None,
    discard: list[str] | None = None,
    files: dict[str, str] | None = None,
    edits: list[dict[str, Any]] | None = None,
) -> Wait:
    """Try a change without a vote, and get its score and its gain over `base` ("best", "baseline" or an id).

    `code`: by node, Python text with its whole function and any new helpers. `params`: values by node and parameter.
    `cells`, `files`, `edits`: see a file's `study`.
    `reason`: the idea, in a line. `experiments`: several such objects, run side by side. `wait`: ids still running.
    `stop`, `discard`: your ids, if hopeless or faulty."""
    found = toolbox.study_of(run, study)
    try:
        for id_ in stop or ():
            found.experiment(id_).stop(by=toolbox.agent)
        for id_ in discard or ():
            found.experiment(id_).discard(reason, by=toolbox.agent)
    except NotAllowed as error:  # the usual fix for its rule is about proposals
        raise NotAllowed(error.message, rule="not-your-experiment", fix="object to it with `flag`") from error
    wait = list(dict.fromkeys([*(stop or ()), *(discard or ()), *(wait or ())]))
    ideas = [{"base": base, "reason": reason, **one} for one in experiments or ()]
    change = {"code": code, "cells": cells, "files": files, "edits": edits, "params": params, "remove": remove}
    if any(change.values()) or not (ideas or wait):
        ideas.insert(0, {**change, "base": base, "reason": reason})
    if len(ideas) > MOST_AT_ONCE:
        raise Refused(f"these are {len(ideas)} experiments", rule="arguments", fix=f"send {MOST_AT_ONCE} at most")
    made: list[Experiment | str] = [found.experiment(id_) for id_ in wait]
    best = found.best  # the same for all, even if one of them ends at once
    made += [_submitted(toolbox, found, idea, best) for idea in ideas]
    accepted = [one for one in made if isinstance(one, Experiment)]

    def answer() -> dict[str, Any]:
        if len(made) == 1 and isinstance(made[0], str):
            return problems(made[0])
        told = [{"refused": one} if isinstance(one, str) else study_text.summary(found, one) for one in made]
        state = study_of(found.feed.state)
        said: dict[str, Any] = {
            "experiments": told,
            "left": 0 if state.ended else state.terms.experiments - state.used,
        }
        if state.control is not None and state.control.outcome != "faithful":
            said["control"] = study_text.control_text(state)
        if not state.ended and len(state.requests) > toolbox.requests_read.get(found.id, 0):
            said["review"] = "a reviewer has asked for changes: call `study` to read the `requests`"
        if any(note.by != toolbox.agent for note in state.notes[toolbox.notes_read.get(found.id, 0) :]):
            said["team"] = "`study` has new notes"
        if toolbox.agent in state.finished and (why := state.errors.get(toolbox.agent)):
            return said | {"next": f"you are done: {why}"}
        if running := [one["id"] for one in told if one.get("state") == "RUNNING"]:
            return said | {"next": f"call `experiment` with wait={running}; do not send them again"}
        return said | ({"next": _ENDED} if state.ended else {})

    return Wait(_ended(found, accepted), answer)


def _submitted(toolbox: Toolbox, study: Study, arguments: dict[str, Any], best: Experiment) -> Experiment | str:
    """Return the experiment for an idea, or why it is refused."""
    try:
        idea = Idea.model_validate(arguments)
        base = best if idea.base == "best" else study.experiment(idea.base)
        _check_not_flagged(study, base)
        idea = _with_whole_texts(idea, base)
        return _running(toolbox, study, idea, base) or study.submit(
            code=idea.code,
            cells=idea.cells,
            files=idea.files,
            params=idea.params,
            remove=idea.remove or (),
            base=base,
            reason=idea.reason,
            by=toolbox.agent,
        )
    except ValidationError as error:
        text = "; ".join(map(sentence, error.errors(include_url=False)[:3]))
        return f"{text}; an experiment takes {', '.join(Idea.model_fields)}"
    except HexdagError as error:
        return problem_of(error)


def _check_not_flagged(study: Study, base: Experiment) -> None:
    """Even a repair would be set aside with its base, after it has used up an experiment."""
    state = study_of(study.feed.state)
    for record in state.lineage(base.id):
        if state.experiments[record.same_as or record.id].is_set_aside:
            text = f"{record.id} is set aside by its flags, and so is all that builds on it"
            raise Refused(text, rule="flagged-base", fix=f'send the parts that you keep with base="{record.parent}"')


def _with_whole_texts(idea: Idea, base: Experiment) -> Idea:
    """Return an idea whose `cells` and `files` include its edits."""
    if not idea.edits:
        return idea
    regions = regions_in(base.dag.nodes.get(CELLS))
    if not regions:
        raise Refused("edits are for the study of a notebook or script", rule="arguments", fix="give code=")
    regions.update((idea.cells or {}).items())
    regions.update((idea.files or {}).items())
    regions = apply_edits(regions, idea.edits)
    cells = {key: text for key, text in regions.items() if isinstance(key, int)}
    files = {key: text for key, text in regions.items() if isinstance(key, str)}
    return idea.model_copy(update={"cells": cells, "files": files})


def _running(toolbox: Toolbox, study: Study, idea: Idea, base: Experiment) -> Experiment | None:
    """The agent's running experiment with this change. A host may repeat a call that it has given up on."""
    state = study.feed.state
    queue = (study_of(state).experiments[id_] for id_ in study_of(state).queue)
    own = {state.dag.apply(one.change).digest: one.id for one in queue if one.by == toolbox.agent and not one.look}
    if not own:
        return None
    submission = study.builder.check(Submission(idea.code, idea.cells, idea.files, idea.params, idea.remove or ()))
    with suppress(DagError):  # `submit` says what is wrong
        change = study.builder.build(state, base.id, submission, toolbox.agent)
        if id_ := own.get(state.dag.apply(change).digest):
            return study.experiment(id_)
    return None


def _ended(study: Study, experiments: Sequence[Experiment]) -> Future[RunState]:
    ids = [one.id for one in experiments]
    return study.feed.until(lambda state: all(study_of(state).experiments[i].state != NodeState.RUNNING for i in ids))


def experiments(toolbox: Toolbox, experiment: str = "", run: str = "", study: str = "") -> dict[str, Any]:
    """List all experiments, or show one `experiment` with its diff, traceback, output and figures."""
    found = toolbox.study_of(run, study)
    if not experiment:
        tried = study_text.tried_text(found.experiments)
        return {"study": found.id, "best": found.best.id, "tried": tried} | study_text.notes(found, in_full=True)
    named = found.experiment(experiment)
    answer = study_text.details(found, named, connection_of(toolbox.lab).shipping)
    answer |= row_text.wrong_rows(found, named, sees_rows=toolbox.sees_rows, in_full=True)
    return answer | first_images(answer["images"])


def inspect(toolbox: Toolbox, code: str = "", base: str = "best", run: str = "", study: str = "") -> Wait:
    """Look at data without using an experiment. `code` defines look(…), whose parameters name nodes; or is a cell.

    Shows what it prints, plots and returns."""
    found = toolbox.study_of(run, study)
    look = found.look(code, base=base, by=toolbox.agent) if code else _last_look(toolbox, found)

    def answer() -> dict[str, Any]:
        if look.state is NodeState.RUNNING:
            return {"state": "RUNNING", "next": 'call `inspect` with code="" to wait for it'}
        value = study_text.value_text(look.preview(look.record.look), rows=True)
        texts = {"output": look.output, "result": "" if value == "None" and look.output else value}
        said = {key: framed_lines(text, "inspect", WHOLE) for key, text in texts.items() if text.strip()}
        if look.error is not None:
            said["error"] = study_text.error_text(look)
        return said | first_images(study_text.figures_of(look))

    return Wait(_ended(found, [look]), answer)


def _last_look(toolbox: Toolbox, study: Study) -> Experiment:
    looks = Study(connection_of(toolbox.lab), study.id, by=toolbox.agent).own_looks()
    if not looks:
        raise Refused("you have inspected nothing yet", rule="arguments", fix="give code=")
    return looks[-1]


def finish_study(toolbox: Toolbox, experiment: str = "", run: str = "", study: str = "") -> Wait:
    """End the study, unless others' experiments run, and propose the best or the given `experiment` to a person."""
    found = toolbox.study_of(run, study)
    before = study_of(found.feed.state)
    stopped = [id_ for id_ in before.queue if not before.experiments[id_].look]
    chosen = found.experiment(experiment or "best")
    if theirs := [id_ for id_ in stopped if before.experiments[id_].by not in {toolbox.agent, *before.finished}]:
        Study(connection_of(toolbox.lab), found.id, by=toolbox.agent).report_done()
        goes_on = {"study": found.id, "status": found.status, "running": theirs, "next": _GOES_ON}
        return Wait(_ended(found, []), lambda: goes_on)
    if found.open and chosen == BASELINE:
        found.stop(toolbox.agent)
    elif found.open or (experiment and chosen != BASELINE):
        with suppress(TimeoutError):  # the holdout takes its time
            found.propose(experiment or None, by=toolbox.agent, timeout=0)

    def answer() -> dict[str, Any]:
        said = {"study": found.id, "status": found.status} | ({"stopped": stopped} if stopped else {})
        if not found.feed.state.resting:
            said |= _checks_left(found.feed.state)
            return said | {"next": "the holdout is being computed: call `finish_study` again"}
        if (proposal := found.proposal) is None:
            baseline = f"the baseline's {number(found.terms.baseline.mean)}"
            why = f"no experiment beats {baseline}" if found.best == BASELINE else "the study was stopped"
            return said | {"text": f"nothing is proposed: {why}"}
        said |= {"proposal": proposal.id, "state": str(proposal.state), **toolbox.study_facts(proposal.id)}
        if proposal.answer:
            said["text"] = "nothing new is proposed, so the earlier proposal stands"
        return said | ({} if proposal.terminal else {"next": "a person decides: report this evidence, and stop"})

    return Wait(found.feed.until(lambda state: state.resting), answer)


def _checks_left(state: RunState) -> dict[str, Any]:
    """A verdict fits the model several times. Without a count, that cannot be told from a hang."""
    study = study_of(state)
    if not study.proposing:
        return {}
    return {"checks_left": len(fits_of(state, study.experiments[study.proposing]).missing)}
