"""The assumptions that a run knows, with their decisions.

What its answers record comes first, so that a revert or a rejection holds. A line of the rules decides the rest.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from hexdag_lab.core.dag.deciding import KnownAssumption, assumptions_of
from hexdag_lab.core.dag.rules import AssumptionKey, decided_lines
from hexdag_lab.core.dag.tasks import question_digest

from .proposals.answer_reviews import answer_in
from .rules import rules_of_task, writes_rules
from .state import RunState


def known_assumptions(state: RunState, node: str) -> tuple[KnownAssumption, ...]:
    """Return the assumptions as they are now, with a node's own options."""
    return _known(state, node, state.version, state.rulebook.text)


def known_to_task(state: RunState, node: str) -> tuple[KnownAssumption, ...]:
    """Return them as they were when a node's task began, since a replay of its conversation needs the same prompt."""
    rules = rules_of_task(state, node)
    return _known(state, node, rules.version or state.version, rules.text, rules.open_answers)


def _known(
    state: RunState, node: str, version: int, rules: str, open_answers: Iterable[str] = ()
) -> tuple[KnownAssumption, ...]:
    known = _in_version(state, version, rules)
    lines = decided_lines(rules, known)
    for key in lines.keys() - known.keys():
        known[key] = KnownAssumption(*key, options=(lines[key],), decided=lines[key])
    if not writes_rules(state):  # no line keeps a decision whose last answer is gone
        for key in _decided_keys(state, version) - known.keys():
            earlier = (_in_version(state, number, "").get(key) for number in range(version, 0, -1))
            if (latest := next(filter(None, earlier), None)) is not None and latest.decided is not None:
                known[key] = latest
    # Under *Run All*, many answers are still with their reviewers. A later one should take up their names too.
    for proposal in (state.proposals[id_] for id_ in open_answers):
        for name, written in assumptions_of(answer_in(proposal), proposal.answered_node).items():
            known.setdefault((name, written.question), KnownAssumption(name, written.question, written.options))
    spec = state.versions[version - 1].dag.nodes.get(node)
    if spec is not None and spec.answer is not None:
        for name, written in assumptions_of(spec.answer, node).items():
            if name in spec.answer.own:
                known[name, written.question] = known[name, written.question]._replace(own=written.option)
    return tuple(known[key] for key in sorted(known))


def _decided_keys(state: RunState, version: int) -> set[AssumptionKey]:
    proposals = (state.proposals.get(each.proposal or "") for each in state.versions[:version])
    choices = (proposal.changeset.intent.choice for proposal in proposals if proposal is not None)
    return {(choice.name, choice.question) for choice in choices if choice is not None and not choice.only}


def _in_version(state: RunState, version: int, rules: str) -> dict[AssumptionKey, KnownAssumption]:
    """Return the assumptions of a version's answers."""
    holders: dict[AssumptionKey, dict[str, KnownAssumption]] = defaultdict(dict)
    for node, spec in sorted(state.versions[version - 1].dag.nodes.items()):
        if spec.answer is None:
            continue
        for name, written in assumptions_of(spec.answer, node).items():
            decided = spec.answer.decided.get(name)
            holders[name, written.question][node] = KnownAssumption(name, written.question, written.options, decided)
    lines = decided_lines(rules, holders)
    return {key: _merged(state, version, by_node, lines.get(key)) for key, by_node in holders.items()}


def _merged(state: RunState, version: int, by_node: dict[str, KnownAssumption], line: str | None) -> KnownAssumption:
    """Return one assumption from those of several answers, and the option of its line."""
    then = state.versions[version - 1]
    records = state.nodes if version == state.version else then.nodes

    def authority(node: str) -> tuple[bool, ...]:
        known = by_node[node]
        # An answer that was being replaced may have missed a decision.
        entry = then.dag.entries[node]
        answer = entry.spec.answer
        is_up_to_date = answer is not None and answer.is_for(question_digest(entry), records[node].notes.texts)
        return is_up_to_date, known.decided is not None, known.decided in known.options, known.decided == line

    are_equal = len(set(by_node.values())) == 1  # as is usual, and quicker to tell
    known = by_node[next(iter(by_node)) if are_equal else max(by_node, key=authority)]
    if known.decided is None:
        return known._replace(decided=line)
    is_offered = any(line in each.options for each in by_node.values())
    return known if is_offered else known._replace(unoffered=line)
