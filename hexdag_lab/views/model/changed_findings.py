"""Which findings may differ between two moments of a run, so that a notebook draws only those cells again."""

from __future__ import annotations

from hexdag_lab.runtime.publish.run_view import RunView


def changed_findings(before: RunView, now: RunView) -> set[str] | None:
    """Return the nodes that have changed, or that a changed proposal concerns, and those below. None stands for all."""
    old, new = before.state, now.state
    if (old.seats, old.policy, old.finished, before.behind) != (new.seats, new.policy, new.finished, now.behind):
        return None
    if (old.rulebook.text, old.rulebook.unwritten) != (new.rulebook.text, new.rulebook.unwritten):
        return None
    names = {name for name, _, _ in new.nodes.diff(old.nodes)}
    if new.dag is not old.dag:
        names.update(name for name, _, _ in new.dag.entries.diff(old.dag.entries))
    for _, proposal, _ in new.proposals.diff(old.proposals):
        if proposal is not None:
            names.update(proposal.changeset.touches, [proposal.node] if proposal.node else [])
    names.update(old.rulebook.checks.keys() ^ new.rulebook.checks.keys())
    # By value, because the run makes equal copies of all its trials whenever it comes to rest.
    changed_trials = (trial for id_, trial in new.trials.items() if trial != old.trials.get(id_))
    read_nodes = set() if new.trials is old.trials else {name for trial in changed_trials for name in trial.nodes}
    return read_nodes | names | new.dag.below(*(name for name in names if name in new.dag))
