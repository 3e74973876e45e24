"""Puts into a plan what the built-in agents have to keep, and says what they cannot do for the user."""

from __future__ import annotations

from collections.abc import Container, Iterator
from dataclasses import replace

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.evidence.finding import Finding, Option, remark
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.judge.built_in_agents.base import BuiltInExperiments

from .options import StudyOptions

MAX_NAMED = 3  #: files in one sentence
_CHANGE_INPUTS = Option("change_inputs")
_OBEYED = (Option("keep_model"), Option("cells", "A-B"), Option("hide_columns", ("NAME",)))


def with_wishes(plan: FilePlan, options: StudyOptions, members: Container[str]) -> FilePlan:
    """Return a plan with the options that the built-in agents obey. `members` are the names of the lab's agents."""
    team = options.team(members, plan)
    for agent in team:
        function = agent.experiment if isinstance(agent, Agent) else None
        if isinstance(function, BuiltInExperiments) and (why := function.why_unfit(plan)):
            raise Refused(why, rule="agents", fix=f"leave out {name_of(agent)}")
    if plan.prompt is not None:
        return plan
    depends_on_inputs = bool(plan.project.loaders or plan.model.constraints)
    plan = replace(plan, keep_model=options.keep_model, keep_inputs=depends_on_inputs and not options.change_inputs)
    built_in = [agent for agent in team if _is_built_in(agent)]
    if not built_in:
        return plan
    if options.goal.strip() and built_in == team:
        plan = plan.with_findings(remark("agents", "The built-in agents cannot read your goal", "they obey", *_OBEYED))
    return plan.with_findings(*_cost_of_inputs(plan))


def _is_built_in(agent: Agent | str) -> bool:
    return isinstance(agent, Agent) and isinstance(agent.experiment, BuiltInExperiments)


def _cost_of_inputs(plan: FilePlan) -> Iterator[Finding]:
    """Yield a remark on why the built-in agents keep the model's inputs, if they must."""
    if not plan.keep_inputs:
        return
    cost = "They add no features, which may cost much of the gain"
    if loaders := plan.project.loaders:
        loading = f"{listed(plan.project.loaded_files, most=MAX_NAMED)} is loaded by {listed(loaders, most=MAX_NAMED)}"
        text = f"The model in {loading}, so the built-in agents keep its inputs. {cost}"
        yield remark("saved_model", text, "if you will adapt that code, let them", _CHANGE_INPUTS)
    else:
        text = (
            f"A new feature could get around {listed(plan.model.constraints)}, so the built-in agents keep the inputs"
        )
        yield remark("agents", f"{text}. {cost}", "if you will review their features, let them", _CHANGE_INPUTS)
