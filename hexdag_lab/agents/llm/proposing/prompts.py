"""The fixed words with which a model is asked for a change."""

from __future__ import annotations

from collections.abc import Sequence

from hexdag_lab.agents.llm.asking import RULES
from hexdag_lab.agents.models.config import (
    Mind,
)
from hexdag_lab.agents.prompts.task_operations import EXAMPLE_PLAN, HOW_TO_ADD_TASKS
from hexdag_lab.core.dag.catalog import Operation
from hexdag_lab.core.dag.code.proposed_text.run_function import is_python_source
from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.goal_check import RESULT, RESULTS
from hexdag_lab.core.proposals.turn import MAX_REPAIRS

PROPOSE = f"""{RULES}
You may propose one change of the graph, built from the operations of the form. Propose only what serves the goal within
the budget. If nothing needs to be changed, answer with no steps. Nodes that run or have finished cannot be removed."""
SUGGEST = f"""{RULES}
A person who takes part asks you for one change of the graph, built from the operations of the form. Make just what is
asked for. If these operations cannot make it, answer with no steps, and say in the reason what is missing. Nodes that
run or have finished cannot be removed."""
PLAN = f"""{RULES}
You plan the graph. You may propose one change of it, built from the operations of the form, which others then review.
Use as few nodes as meet the whole goal within the budget. If the operations cannot meet it, do not pretend: answer with
no steps, and say in the reason what is missing. Nodes that run or have finished cannot be removed."""
# The instructions above are in the keys of recordings. What explains the form is in the prompt, where it can change.
HOW_TO_ADD = """How to write steps:
- {"do": "add OPERATION", "name": "new1", "inputs": {"PARAMETER": "SOURCE"}, "params": {"PARAMETER": VALUE}} adds a
  node. Call new nodes new1, new2 and so on. A SOURCE is the name of an input of the run, of a node, or of a new node,
  and its type must fit. "params" are literal values, never names. Each parameter without a default needs one of the
  two. A parameter written **name takes a list of nodes. "after" lists further nodes to wait for."""
HOW_TO_EDIT = """
- add_edge hands a result to an existing node that has a **parameter, or just one unfilled parameter. If that node
  has finished, it runs again, and so do all below it."""
HOW_TO_EDIT_TASKS = " A task takes any node or input of the run in this way."
HOW_TO_REPLAN = """
- set_param gives a parameter of an existing node a literal value, and set_input gives it another source. That node and
  all below it then run again by themselves. rerun runs a failed or finished node again unchanged, and all below it.
- To replace a failed node, add the new one, point the nodes below at it with set_input, and remove the failed one."""
HOW_TO_OVERRIDE = """
- You cannot change the run's inputs. To use another value or list, write it out in full as a literal value."""
HOW_TO_CODE = """
- In python_source, each parameter of run() is the name of a node, a new node or an input of the run, and gets that
  value, as in def run(new1, sales). It must take all that you name in "after"."""
HOW_TO_MEND = "\n  To mend such a node, use set_param with the param source and the whole new text."
HOW_TO_PROMPT = """
- {"do": "set_prompt", "prompt": "NAME", "text": "THE WHOLE NEW TEXT"} replaces one of the prompts that are listed
  below. It needs no operation, and is the way to change what a stage's model does."""


def how_to_text(mind: Mind, operations: Sequence[Operation], edits: bool) -> str:
    """Explain the steps that the form has."""
    tasks = [operation for operation in operations if is_task(operation.spec)]
    has_only_tasks = bool(tasks) and len(tasks) == len(operations)
    text = HOW_TO_ADD_TASKS if tasks else ""
    if tasks and any(endpoint.url for endpoint in mind.endpoints):
        text += EXAMPLE_PLAN
    if not has_only_tasks:
        text = f"{text}\n{HOW_TO_ADD}".lstrip()
    if edits:
        text += HOW_TO_EDIT
    if edits and tasks:
        text += HOW_TO_EDIT_TASKS
    if edits and mind.plans:
        text += HOW_TO_REPLAN
    if mind.plans and not has_only_tasks:
        text += HOW_TO_OVERRIDE
    if any(is_python_source(operation.spec) for operation in operations):
        text += HOW_TO_CODE
        if edits and mind.plans:
            text += HOW_TO_MEND
    return text


def goal_check_text(state: RunState) -> list[str]:
    """The part of a prompt that says which results the goal's check reads, and so which shape the graph needs."""
    done_when = state.discussion.done_when
    if done_when is None or not done_when.parameters:
        return []
    lines = ["The goal's check reads:"]
    for parameter in done_when.parameters:
        if parameter == RESULT:
            lines.append("- the result of the last node. So after each change, the graph must end in exactly one node.")
        elif parameter == RESULTS:
            lines.append("- all results.")
        elif parameter in state.dag or parameter in done_when.optional:
            lines.append(f"- the result of the node {parameter}.")
        else:
            lines.append(
                f"- the result of a node called {parameter}, which is missing. A task is named after its title."
            )
    return ["\n".join(lines)]


def later_turns_text(mind: Mind, state: RunState) -> list[str]:
    """The part of a planner's prompt that says when it is asked again, and so how far it has to plan now."""
    if not mind.plans or state.queue is not None:
        return []
    occasions = [f"if a node fails for good (for at most {MAX_REPAIRS} repairs)"]
    if state.discussion.done_when is not None:
        occasions.append("if the goal's check is not met when all nodes have finished (a few times)")
    if mind.watches:
        watched = ", ".join(mind.watches)
        occasions.append(f"after each result of {watched}, which you then read; so leave out what depends on those")
    return [f"You will be asked again {'; and '.join(occasions)}."]
