"""What cards, pages and notices say about how a queue's change has turned out. They name no case."""

from __future__ import annotations

import shlex

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, shortened
from hexdag_lab.core.evidence.change_outcome import MIN_CASES, MIN_EARLIER, ChangeOutcome, Forecast
from hexdag_lab.core.machine.queues.watches import outcome_of, revert_target
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.proposals.proposal import AS_IN, Proposal

from .alert import Alert
from .title import title_of

MAX_TITLE = 80  #: characters of a change's reason
TWO_PERIODS = "This compares two periods, whose traffic may differ."


def outcome_alert(state: RunState, proposal: Proposal) -> Alert | None:
    """Begin the card of a change that is "worse" with that, beside what its test had forecast."""
    outcome = outcome_of(state, proposal.version)
    if outcome is None or outcome.verdict != "worse":
        return None
    _, details = describe_outcome(state, outcome)
    details += revert_advice(state, outcome)
    return Alert(kind="worse", tone="bad", headline=f"Worse: {outcome.comparison}.", details=details)


def outcome_notes(state: RunState, proposal: Proposal) -> list[str]:
    """Tell any other verdict in one line."""
    outcome = outcome_of(state, proposal.version)
    if outcome is None or outcome.verdict == "worse":
        return []
    if outcome.verdict == "unclear" and outcome.before.cases < MIN_CASES:
        return [f"its outcome is unclear: {counted(outcome.before.cases, 'earlier case')} to compare with, too few"]
    if outcome.verdict == "unclear":
        return [f"its outcome is unclear, since its version had too few cases that count: {outcome.comparison}"]
    state_of_it = "it has held" if outcome.verdict == "held" else "the lab watches it"
    return [f"{state_of_it}: {outcome.comparison}; traffic may differ between the two periods"]


def describe_outcome(state: RunState, outcome: ChangeOutcome) -> tuple[str, list[str]]:
    """Return a headline that names the change, or both suspects, and the sentences that go below it."""
    names = _title(state, outcome.version)
    details = [_describe_forecast(outcome.forecast)]
    if earlier := outcome.also_suspect:
        details.append(f"{_describe_suspect(state, earlier)}, so voters gain and lose no trust by this.")
    if earlier > 1:  # the first version is no change
        names = f"{_title(state, earlier)} and {names}"
    return f"Since {names}, {outcome.comparison}.", [*details, TWO_PERIODS]


def revert_advice(state: RunState, outcome: ChangeOutcome) -> list[str]:
    if outcome.version != state.version or state.finished:
        return []
    target = revert_target(state, outcome)
    command = shlex.join(["hexdag-lab", "revert", state.run, str(target)])
    return [f"The lab changes nothing by itself. `{command}` goes back to v{target}."]


def version_label(state: RunState, version: Version) -> str:
    """Return why a version was made. A cell gives all its changes the same reason, so those get their titles."""
    proposal = state.proposals.get(version.proposal or "") if version.reason.startswith(AS_IN) else None
    return title_of(state, proposal) if proposal is not None and proposal.follows else masked_words(version.reason)


def _title(state: RunState, number: int) -> str:
    reason = version_label(state, state.versions[number - 1])
    return f'"{safe_line(shortened(reason, MAX_TITLE))}"' if reason else f"v{number}"


def _describe_forecast(forecast: Forecast | None) -> str:
    if forecast is None:
        return "It was not tested on past cases."
    if not forecast.cases:
        return "Its test could check no past case."
    return f"Its test on {counted(forecast.cases, 'past case')} broke {forecast.broken or 'none'}."


def _describe_suspect(state: RunState, version: int) -> str:
    outcome = outcome_of(state, version)
    is_worse = outcome is not None and outcome.verdict == "worse"
    why = "is worse too" if is_worse else f"had fewer than {MIN_EARLIER} cases that had ended"
    proposal = state.versions[version - 1].proposal
    if proposal is None:
        return f"v{version} {why}"
    return f"The cause may be this change or {proposal}, whose v{version} {why}"
