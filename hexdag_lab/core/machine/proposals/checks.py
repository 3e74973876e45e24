"""The effect of a change on the work of a run, and the checks that no vote can overrule.

Each failed check names the node, the rule and the fix. Nothing is decided here.

`rebased` is a change that has been fitted to the latest version, and `rebased.target` is the graph after it. A *spec*
is a node's definition. A `Plan` lists the nodes that the change starts, restarts, cancels or runs again. A member's
*seat* has its role and its *caps*, the limits of `hx.Caps`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import fields, replace
from fractions import Fraction

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.answer_places import misplaced_node
from hexdag_lab.core.dag.catalog import has_plain_params, key_of, least_cost
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.proposed_text.run_function import unexpected_arguments, unfilled_parameters
from hexdag_lab.core.dag.dag import Dag, Entry, unbound_params
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.renaming import nameless_digest
from hexdag_lab.core.dag.stages import split_graph
from hexdag_lab.core.dag.tasks import TEXT, is_task, problem_with, task, why_task_lacks
from hexdag_lab.core.machine.budget.item_limit import refusal_of_maps
from hexdag_lab.core.machine.budget.limits import counts_dollars, plus_change, wanted
from hexdag_lab.core.machine.execution.attempts import NOTHING, capable, cut_off
from hexdag_lab.core.machine.queues.graph_rules import graph_problem
from hexdag_lab.core.machine.queues.table import graph_of, queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Check, Effect, Proposal, ProposalState
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.inputs import inputs_after, possible_readers
from hexdag_lab.core.runs.plan import Plan, plan
from hexdag_lab.core.runs.run import SETTLED
from hexdag_lab.core.votes.agent import EXECUTOR, Seat
from hexdag_lab.core.votes.ballot import Choice

from .absences import MAX_REPEATS, failed_for_absence
from .impact import added_and_spared_specs, effect_now, effect_of

CHECKS = "checks"  #: who decided, if a check did


def examine(
    state: RunState, rebased: Changeset, seed: str, at: float, voted_proposal: Proposal | None = None
) -> tuple[Effect, tuple[Check, ...]]:
    """Return what a change would do to the run as it is now, and the results of the change's checks.

    `seed` makes the estimate repeatable. `voted_proposal` is given when an approved proposal is checked again.
    """
    assert rebased.target is not None
    change_plan = plan(state.dag, rebased.target, rebased, state.nodes.get, state.cleanups)
    checks = [Check("acyclic", True, "no cycle")]  # the rebase would have failed on a cycle
    checks += _begun_work_checks(change_plan)
    checks += _input_checks(state, rebased)
    checks += _capability_checks(state, rebased)
    checks += _agent_checks(state, rebased)
    checks += _computing_checks(state, rebased)
    checks += subgraph_checks(state, rebased)
    if state.queue is not None:
        checks += _queue_checks(state, rebased)
        change_plan = _without_stages(state, rebased, change_plan)  # only cases start stages, and a change never does
    if voted_proposal is None:
        effect = effect_of(state, rebased, change_plan, seed, at)
    else:  # update the effect that the voters saw, so that the caller can compare the two
        effect = effect_now(state, rebased, change_plan, voted_proposal, at)
    checks += _budget_checks(state, rebased, change_plan, effect, at, is_before_vote=voted_proposal is None)
    return effect, tuple(checks)


def _begun_work_checks(change_plan: Plan) -> list[Check]:
    """Return a failed check for each running or finished node that the change may not touch, or else a passed one."""
    failures = [
        Check(refusal.rule, False, refusal.message, refusal.node, refusal.fix) for refusal in change_plan.refusals
    ]
    return failures or [Check("frozen", True, "touches nothing that runs or has finished, or says so")]


def _without_stages(state: RunState, rebased: Changeset, change_plan: Plan) -> Plan:
    """Return a queue's plan without its stages. They run once for each case, so no change starts or cancels them."""
    assert rebased.target is not None
    new_stages = split_graph(rebased.target, queue_of(state).terms.source).stages
    stages = {*graph_of(state).stages, *new_stages}
    start = tuple(name for name in change_plan.start if name not in stages)
    cancel = tuple(name for name in change_plan.cancel if name not in stages)
    return replace(change_plan, start=start, cancel=cancel)


def _queue_checks(state: RunState, rebased: Changeset) -> list[Check]:
    """The failed checks of a change that a queue cannot take: an unfit graph, or a value for its source or a stage."""
    assert rebased.target is not None
    source = queue_of(state).terms.source
    if (problem := graph_problem(rebased.target, source)) is not None:
        return [Check("queue", False, problem.message, "", problem.fix)]
    if source in rebased.inputs:
        return [Check("queue", False, f"{source} holds the cases, and is no input", "", "use queue.add(…)")]
    stages = split_graph(rebased.target, source).stages
    text, fix = "has a result for each case, and none of its own", "use queue.retry(), or add the case under a new key"
    return [Check("queue", False, f"{name} {text}", name, fix) for name in rebased.results if name in stages]


def _input_checks(state: RunState, rebased: Changeset) -> list[Check]:
    """Return a failed check for each required parameter that the change leaves unfilled, or else one passed check."""
    target = rebased.target
    assert target is not None
    inputs = inputs_after(state.inputs, rebased)
    # A queue's source is the input or node that holds its cases. Unless it is a node, its name counts as an input here,
    # with a placeholder for a value, because the queue passes each case to the parameter of that name.
    if state.queue is not None and state.queue.terms.source not in target:
        inputs = inputs.updated({state.queue.terms.source: NOTHING})
    affected_nodes = {*rebased.added, *rebased.changed, *(down for _, down in rebased.edges)}
    if rebased.inputs:
        affected_nodes.update(possible_readers(target, rebased.inputs))
    entries = [target.entries[name] for name in sorted(affected_nodes) if name in target.entries]
    failures = [failure for entry in entries for failure in _input_failures(entry, target, inputs)]
    return failures or [Check("inputs", True, "every required parameter is filled")]


def _input_failures(entry: Entry, dag: Dag, inputs: Collection[str]) -> Iterator[Check]:
    spec = entry.spec
    for param in unbound_params(entry, inputs):
        if is_task(spec):
            text = why_task_lacks(spec.name, spec.input_for(param), dag, inputs)
            yield Check("after", False, text, spec.name, "name one of these")
        else:
            yield _missing_input(spec, param)
    for param in unfilled_parameters(entry):
        text = f"{spec.name}: nothing fills the parameter {param!r} of its run()"
        yield Check("source", False, text, spec.name, "name it like a node that this one comes after")
    for argument in unexpected_arguments(entry):
        text = f"{spec.name}: its run() would get {argument!r}, but has no such parameter"
        yield Check("source", False, text, spec.name, "give run() a parameter for each node that this one comes after")


def _missing_input(spec: NodeSpec, param: str) -> Check:
    if param == spec.each:  # the list that a map goes through
        text = f"{spec.name}: there is no node or input {param!r} with its items"
        return Check("inputs", False, text, spec.name, f"add a node named {param!r}")
    text = f"{spec.name}: nothing fills its parameter {param!r}"
    return Check("inputs", False, text, spec.name, f"add an edge that fills it, or params={{{param!r}: …}}")


def _capability_checks(state: RunState, rebased: Changeset) -> list[Check]:
    """Return a failed check for each new node that no worker can run, or else one passed check.

    A node may ask for a region, which is a named group of workers. It passes even while the connection to that region
    is lost, because the run waits for the region to come back.
    """
    failures = []
    for name, spec in rebased.new_specs.items():
        if capable(state, spec.requires):  # some worker has all that the node requires
            continue
        if cut_off(state, spec.requires) is not None:  # the node's region is unreachable at present
            continue
        requirements = sorted(spec.requires)
        text = f"{name} needs {', '.join(requirements)}, and no worker has it"
        fix = f"start one, or open the lab with capabilities={requirements}"
        failures.append(Check("capability", False, text, name, fix))
    return failures or [Check("capability", True, "workers can run it")]


def _agent_checks(state: RunState, rebased: Changeset) -> list[Check]:
    """Return a failed check for each new node whose agent is not a member of the run, or cannot take the task."""
    failures = []
    for name, spec in rebased.new_specs.items():
        old = state.dag.nodes.get(name)
        if old is not None and old.answer is not None and spec.answer and spec.with_answer(old.answer) == old:
            continue  # only its answer changes, whose code runs without its agent
        if spec.agent is not None and spec.agent not in state.seats:
            text = f"{name} is assigned to {spec.agent!r}, which is not a member of this run"
            failures.append(Check("agent", False, text, name, "add the agent"))
        elif is_task(spec):
            failures += _task_checks(state, spec)
    return failures


def _computing_checks(state: RunState, rebased: Changeset) -> list[Check]:
    """Return a failed check for each new node of an agent that computes, if it is a map or in a queue."""
    analysts = {name for name, seat in state.seats.items() if seat.computes}
    failures = []
    for name, spec in rebased.new_specs.items():
        if (refusal := misplaced_node([spec], analysts, is_queue=state.queue is not None)) is not None:
            failures.append(Check(refusal.rule, False, refusal.message, name, refusal.fix))
    return failures


def _task_checks(state: RunState, spec: NodeSpec) -> list[Check]:
    taker = state.seats.get(spec.agent or "")
    if taker is None or taker.runs is None:
        text = f"{spec.name} is a task for {spec.agent}, which has no run function"
        return [Check("agent", False, text, spec.name, "give the task to an agent that runs nodes")]
    if problem := problem_with(spec.params.get(TEXT)):
        return [Check("task", False, f"the task {spec.name} {problem}", spec.name, "give it another text")]
    return []


def subgraph_checks(state: RunState, rebased: Changeset) -> list[Check]:
    """Return a failed check for each subgraph of the change whose name the graph already uses."""
    assert rebased.target is not None
    current_subgraphs = state.versions[-1].subgraphs
    failures = []
    for name, new_members in sorted(rebased.subgraphs.items()):
        # The name is in use as long as a node of the present subgraph remains in the graph.
        old_members = [node for node in current_subgraphs.get(name, ()) if node in rebased.target]
        if not old_members:
            continue
        # A revert may give a subgraph back the nodes that it has lost.
        has_existed = any(version.subgraphs.get(name) == new_members for version in state.versions)
        if has_existed and set(old_members) <= set(new_members):
            continue
        text = f"the graph already has a subgraph {name!r}, with {old_members[0]}"
        failures.append(Check("subgraph", False, text, name, "give this one another name"))
    return failures


def cap_checks(state: RunState, seat: Seat, proposal: Proposal) -> list[Check]:
    """Return the checks of a new proposal against the limits of its proposer, whose seat is `seat`.

    Unlike the checks of `examine`, these are not repeated when the proposal is applied.
    """
    return [
        *_count_checks(state, seat, proposal),
        *_cost_checks(state, seat, proposal),
        *_catalog_checks(state, seat, proposal),
        *_repetition_checks(state, seat, proposal),
    ]


def _count_checks(state: RunState, seat: Seat, proposal: Proposal) -> list[Check]:
    """Return a failed check for each cap that is exceeded: on proposals, on nodes, or on a chain of proposals."""

    def check_cap(name: str, limit: int | None, count: int, unit: str) -> list[Check]:
        if limit is None or count <= limit:
            return []
        text = f"{seat.id} may have at most {limit} {unit}, and this makes {count}"
        return [Check("caps", False, text, "", f"hx.Agent({seat.id!r}, …, caps=hx.Caps({name}={count}))")]

    # A proposal that only renews an expired one is not counted, and passes even if the cap is reached.
    earlier_count = sum(other.by == seat.id and other.counts_for_caps for other in state.proposals.values())
    proposal_count = 0 if proposal.renews else earlier_count + 1
    node_count = len(proposal.changeset.added) + len(proposal.changeset.changed)
    return [
        *check_cap("proposals", seat.limits.proposals, proposal_count, "proposals in a run"),
        *check_cap("nodes", seat.limits.nodes, node_count, "nodes in a proposal"),
        *check_cap("depth", seat.limits.depth, proposal.depth, "proposals that cause one another"),
    ]


def _repetition_checks(state: RunState, seat: Seat, proposal: Proposal) -> list[Check]:
    """Return a failed check if an agent repeats one of its own proposals."""
    # A person may repeat a proposal. `hx.check` may offer a fix again, because the user may want that fix after all.
    if seat.human or proposal.fix is not None:
        return []
    earlier_proposal = _find_repeated_proposal(state, proposal)
    if earlier_proposal is None:
        return []
    text = f"{seat.id} has proposed the same change before: {earlier_proposal.id} is {earlier_proposal.state}"
    return [Check("same-plan", False, text, "", "propose something else, or let a person propose it")]


def _cost_checks(state: RunState, seat: Seat, proposal: Proposal) -> list[Check]:
    """Return a failed check if an agent would exceed its cap on cost; its applied and open proposals count too."""
    limit = seat.limits.cost
    # A change that costs nothing passes, even if the agent is over its cap already.
    if limit is None or proposal.effect is None or not proposal.effect.cost:
        return []
    total = proposal.effect.cost
    for other in state.proposals.values():
        if other.by == seat.id and other.state not in _CAME_TO_NOTHING and other.effect is not None:
            total += other.effect.cost
    if total <= limit:
        return []
    text = f"{seat.id} may start work for {float(limit):g}, and with this it would be {float(total):g}"
    return [Check("caps", False, text, "", f"hx.Agent({seat.id!r}, …, caps=hx.Caps(cost={float(total):g}))")]


_CAME_TO_NOTHING = frozenset({
    ProposalState.REJECTED, ProposalState.EXPIRED, ProposalState.WITHDRAWN, ProposalState.CONFLICTED,
    ProposalState.SUPERSEDED,
})  # fmt: skip


def _catalog_checks(state: RunState, seat: Seat, proposal: Proposal) -> list[Check]:
    """Return a failed check for each new node that is not from the catalog or understates its cost, or a passed one."""
    if not seat.catalogued:  # only an agent that is limited to the catalog is checked
        return []
    failures = []
    for name, spec in sorted(proposal.changeset.new_specs.items()):
        if _is_allowed_without_catalog(state, seat, name, spec):  # it brings no new code, as with a task
            continue
        catalog_cost = least_cost(state.operations, spec)
        if catalog_cost is None:
            failures.append(_not_in_catalog(state, seat, name))
        elif spec.cost < catalog_cost:
            text = (
                f"{name} says that it costs {float(spec.cost):g}, and in the catalog it costs {float(catalog_cost):g}"
            )
            failures.append(Check("operation", False, text, name, "keep the catalog's cost"))
    return failures or [Check("operation", True, "built from the catalog")]


def _is_allowed_without_catalog(state: RunState, seat: Seat, name: str, spec: NodeSpec) -> bool:
    """Return whether a node brings no new code: it only gets a planner's parameters or a new prompt, or is a task."""
    if seat.plans and _only_sets_params(state.dag.nodes.get(name), spec):
        return True
    if spec.code.has_new_prompt and name in state.dag:  # a person has to approve the prompt
        return True
    return _is_offered_task(state, spec)


def _not_in_catalog(state: RunState, seat: Seat, node: str) -> Check:
    examples = ", ".join(sorted(state.operations)[:8]) or "nothing"
    text = f"{node} is not an operation of the catalog, and {seat.id} may add nothing else; it has {examples}"
    fix = "hx.Lab(catalog=hx.Catalog(…)) before the run starts"
    if state.queue is not None:
        fix = f"lab.queue({state.run!r}).propose_rules(catalog=hx.Catalog(…))"
    return Check("operation", False, text, node, fix)


def _is_offered_task(state: RunState, spec: NodeSpec) -> bool:
    """Whether a node is a task, without further options, for a member that says what it does."""
    taker = state.seats.get(spec.agent or "")
    if taker is None or not taker.does or not is_task(spec):
        return False
    return key_of(spec) == key_of(task(taker.id, taker.does))


def _only_sets_params(old: NodeSpec | None, new: NodeSpec) -> bool:
    if old is None or not has_plain_params(old):
        return False
    return (key_of(old), old.blob, old.cost) == (key_of(new), new.blob, new.cost)


def _find_repeated_proposal(state: RunState, proposal: Proposal) -> Proposal | None:
    """An earlier proposal of the same change by the same agent that is open, was voted down, or ran nodes again.

    An applied change of nodes or edges can only come again if it was undone since, and that is allowed."""
    nodes, edges = set(proposal.changeset.nodes), set(proposal.changeset.edges)
    is_revision = bool(proposal.in_reply_to) and state.discussion.is_revising([proposal.in_reply_to])
    absences = 0
    for earlier in state.proposals.values():
        if earlier.by != proposal.by or not (earlier.changes_graph and proposal.changes_graph):
            continue
        is_voted_down = bool(earlier.edited_by) or (
            earlier.state is ProposalState.REJECTED and earlier.decided_by != CHECKS
        )
        is_voted_down = is_voted_down and earlier.state is not ProposalState.APPLIED
        # The executor speaks for many nodes, which may think alike.
        is_undecided = not earlier.terminal and earlier.by != EXECUTOR
        is_repeated_rerun = earlier.state is ProposalState.APPLIED and not (nodes or edges)
        if not (is_voted_down or is_undecided or is_repeated_rerun):
            continue
        if is_revision and is_voted_down and _is_sent_back(earlier):
            continue  # the person may prefer it to nothing, so held nodes must not go on without their word
        if _is_same_change(earlier.changeset, proposal.changeset):
            absences += 1
            if absences > MAX_REPEATS or not failed_for_absence(state, earlier):
                return earlier
    return None


def _is_same_change(old: Changeset, new: Changeset) -> bool:
    """Whether two changes are equal, apart from the names that the lab has generated."""
    if (len(old.nodes), len(old.edges)) != (len(new.nodes), len(new.edges)):
        return False
    if old.nodes.keys() == new.nodes.keys() and old.digest == new.digest:
        return True
    return bool(old.intent.generated and new.intent.generated) and nameless_digest(old) == nameless_digest(new)


def _is_sent_back(proposal: Proposal) -> bool:
    """Whether a person has asked for changes, and none has rejected it."""
    choices = {ballot.choice for ballot in proposal.ballots_of_people}
    return Choice.REQUEST_CHANGES in choices and Choice.REJECT not in choices


def _budget_checks(
    state: RunState, rebased: Changeset, change_plan: Plan, effect: Effect, at: float, is_before_vote: bool
) -> list[Check]:
    """Return the check that the work which a change adds fits into the remaining budget; none without a budget."""
    limits = state.budget
    if limits is None:
        return []
    # A budget may limit the cost of one item. A map whose items each cost more than that could run none of them.
    # In a queue, the limit is for a whole case, and `failure_before_stage` checks it before each stage.
    if state.queue is None and (refusal := refusal_of_maps(limits, rebased.new_specs.values())):
        return [Check("budget", False, refusal.message, "", refusal.fix)]

    # Work that the change spares is deducted: nodes that were still to run, and that it removes or replaces.
    added_specs, spared_specs = added_and_spared_specs(state, rebased, change_plan)
    extra_cost = _total_cost(added_specs) - _total_cost(spared_specs)
    extra_nodes = len(rebased.added) - sum(_has_not_begun(state, name) for name in rebased.removed)
    need_without_change = wanted(state)  # what the run will have used once its remaining nodes have run
    need_with_change = plus_change(need_without_change, extra_cost, extra_nodes)
    excess = need_with_change.beyond(limits)
    # A change fails only on a limit to which it adds. Time is an estimate, and is checked only before the vote.
    shortfall = Budget(
        seconds=_seconds_over_limit(state, limits, effect, at) if is_before_vote else None,
        cost=excess.cost if extra_cost > 0 else None,
        nodes=excess.nodes if extra_nodes > 0 else None,
    )
    return [_describe_budget_check(state, limits, shortfall, added_specs)]


def _total_cost(specs: list[NodeSpec]) -> Fraction:
    return sum((spec.cost for spec in specs), Fraction(0))


def _describe_budget_check(state: RunState, limits: Budget, shortfall: Budget, added_specs: list[NodeSpec]) -> Check:
    """Return the check for a shortfall, which passes if that is empty. A failed check names the dearest new node."""
    # A node's `cost=` may be in the user's own units, so the text then names no currency.
    in_dollars = counts_dollars(state) and not any(spec.cost for spec in added_specs)
    budget = limits.describe(in_dollars=in_dollars)
    if shortfall.empty:
        return Check("budget", True, f"within the budget of {budget}")
    dearest_node = max(added_specs, key=lambda spec: (spec.cost, spec.name)).name if added_specs else ""
    amounts = {field.name: getattr(shortfall, field.name) for field in fields(shortfall)}
    arguments = ", ".join(f"{name}={float(amount):g}" for name, amount in amounts.items() if amount is not None)
    text = f"it needs {shortfall} more than the budget of {budget}"
    return Check("budget", False, text, dearest_node, f"run.raise_budget({arguments}) first")


def _seconds_over_limit(state: RunState, limits: Budget, effect: Effect, at: float) -> float | None:
    """By how many seconds a change is likely (P50) to make the run exceed its time; None if it is not."""
    estimate = effect.estimate
    if limits.seconds is None or estimate is None or not estimate.known or estimate.later[0] <= 0:
        return None
    total_seconds = (state.used(at).seconds or 0.0) + estimate.ends[0]
    return total_seconds - limits.seconds if total_seconds > limits.seconds else None


def _has_not_begun(state: RunState, name: str) -> bool:
    rec = state.nodes[name]
    return not rec.started and rec.state not in SETTLED


def refusal_of_apply_from(state: RunState, apply_from: str) -> Refused | None:
    """Return a refusal unless `apply_from` is "now", "wave", or "after:NODE" with a present or removed node."""
    if apply_from in ("now", "wave"):
        return None
    kind, _, node = apply_from.partition(":")
    if kind != "after":
        text = f"{apply_from!r} is not a time at which a change can be applied"
    elif node in state.nodes or node in state.gone:  # a removed node counts as ended, so nothing waits for it
        return None
    else:
        text = f"there is no node {node!r} to wait for"
    examples = ", ".join(sorted(state.nodes)[:5])
    fix = f'use "now", "wave", or "after:NODE" with one of {examples}, …' if examples else 'use "now" or "wave"'
    return Refused(text, rule="apply-from", fix=fix)
