"""The parts of the proposal of a file's study, of which the user may leave some out."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from math import inf

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, listed, shortened
from hexdag_lab.core.runs.change_summary import FeatureChange, ModelChange

from .digits import rounded_gain
from .figures import EvidenceFigures, Gain

MAX_TITLE_LENGTH = 100


@dataclass(frozen=True)
class ProposedPart:
    """One feature of the finder, the model, or one experiment of another agent.

    Attributes:
        title: What it does.
        columns: The columns of your table that a feature is made from, or that an experiment newly uses.
        gain: What it gained on the folds, on top of the parts before it. None if it has no score.
        measured_with: The number of other features with which it was measured in one experiment.
        joint_gain: The gain of that experiment, if `gain` is its share as the finder estimates it; else None.
        proposal: The id of its proposal.
        experiments: The ids of the experiments that have made it.
        feature: The name of its feature; empty for any other part.
        needs: The features of other parts that it is made from.
        noise: The standard error of the gain; None if it is not known.
    """

    title: str
    columns: tuple[str, ...]
    gain: float | None
    measured_with: int = 0
    joint_gain: float | None = field(default=None, repr=False)
    proposal: str = field(default="", repr=False)
    experiments: tuple[str, ...] = field(default=(), repr=False)
    feature: str = field(default="", repr=False)
    needs: tuple[str, ...] = field(default=(), repr=False)
    noise: float | None = field(default=None, repr=False)

    @property
    def gain_text(self) -> str:
        """Its gain in words, such as "gains 0.8 on the folds"."""
        if self.gain is None:
            return "has no score of its own"
        way = "gains" if self.gain >= 0 else "loses"
        amount = rounded_gain(abs(self.gain), self.noise)
        if self.joint_gain is not None:
            return f"{way} about {amount} on the folds (its share of {rounded_gain(self.joint_gain, self.noise)})"
        text = f"{way} {amount} on the folds"
        if not self.measured_with:
            return text
        others = counted(self.measured_with, "other feature")
        return f"{text}, together with {others}"

    def __str__(self) -> str:
        return f"{self.title}: {self.gain_text}"


def proposed_parts(
    proposal: str, evidence: EvidenceFigures | None, *, keeps_user_model: bool = False
) -> list[ProposedPart]:
    """Return the parts in the order of their beginning; none unless the study of a file has proposed them."""
    if evidence is None or not evidence.is_of_file:
        return []
    parts: list[ProposedPart] = []
    model_steps = [step for step in evidence.steps if isinstance(step.summary, ModelChange)]
    for step in evidence.steps:
        if isinstance(step.summary, FeatureChange):
            parts += list(_features(step, step.summary, parts))
        elif step not in model_steps:
            parts.append(_experiment(step))
        elif step == model_steps[0]:  # all changes of the model are one part
            parts.append(_model(model_steps, keeps_user_model=keeps_user_model))
    return [replace(part, proposal=proposal, title=safe_line(part.title)) for part in parts]


def _features(step: Gain, change: FeatureChange, earlier: Sequence[ProposedPart]) -> Iterator[ProposedPart]:
    """Yields one part of the proposal for each feature that `step` adds, with its share of the gain."""
    made_from = {part.feature: part.columns for part in earlier if part.feature}
    shares = _shares(step.gain, change)
    for feature in change.features:
        columns = [column for name in feature.columns for column in made_from.get(name, (name,))]
        # A column of the user's table is there also without the part that gives it to the model.
        needs = tuple(name for name in feature.columns if made_from.get(name, (name,)) != (name,))
        yield ProposedPart(
            f"Add {feature.name}",
            tuple(dict.fromkeys(columns)),
            shares.get(feature.name, step.gain),
            measured_with=len(change.features) - 1,
            joint_gain=step.gain if shares else None,
            experiments=(step.experiment,),
            feature=feature.name,
            needs=needs,
            noise=step.noise,
        )


def _shares(gain: float | None, change: FeatureChange) -> dict[str, float]:
    """Divide the gain of several features by their weights. One fit for each would double the time of a search."""
    weights = {
        feature.name: feature.weight
        for feature in change.features
        if feature.weight is not None and 0 < feature.weight < inf
    }
    # There must be several features, and each needs a weight.
    if gain is None or gain <= 0 or len(weights) < max(2, len(change.features)):
        return {}
    return {name: gain * weight / sum(weights.values()) for name, weight in weights.items()}


def _experiment(step: Gain) -> ProposedPart:
    title = step.reason.strip().partition("\n")[0] if step.summary is None else step.summary.title
    title = shortened(title, MAX_TITLE_LENGTH) or f"Experiment {step.experiment} of {step.by}"
    declared = () if step.summary is None else step.summary.columns
    columns = tuple(dict.fromkeys((*declared, *step.columns)))
    return ProposedPart(title, columns, step.gain, experiments=(step.experiment,), noise=step.noise)


def _model(steps: Sequence[Gain], *, keeps_user_model: bool) -> ProposedPart:
    change, *later = (step.summary for step in steps if step.summary is not None)
    for summary in later:
        change = change.followed_by(summary) or summary
    gains = [step.gain for step in steps if step.gain is not None]
    noise = max((step.noise for step in steps if step.noise is not None), default=None)
    experiments = tuple(step.experiment for step in steps)
    title = change.as_addition().title if keeps_user_model else change.title
    return ProposedPart(title, (), sum(gains) if gains else None, experiments=experiments, noise=noise)


def parts_to_leave_out(parts: Sequence[ProposedPart], named: Iterable[ProposedPart | str]) -> list[ProposedPart]:
    """Return the parts that the user has named, each by itself, its title or its number. Raises `Refused`."""
    gone = [_find(parts, name) for name in named]
    staying = [part for part in parts if part not in gone]
    if not staying:
        text = f"nothing is left of {parts[0].proposal} without {listed([part.title for part in parts])}"
        raise Refused(text, rule="parts", fix="keep at least one part, or reject the proposal")
    for part in staying:
        if needed := [other for other in gone if other.feature in part.needs]:
            text = f"{part.title!r} depends on {needed[0].title!r}"
            raise Refused(text, rule="parts", fix="leave out both, or neither")
    return gone


def _find(parts: Sequence[ProposedPart], name: ProposedPart | str) -> ProposedPart:
    """The part that `name` identifies: the part itself, its title or its number. Raises unless exactly one matches."""
    if not isinstance(name, ProposedPart | str):
        raise TypeError(f"without= takes parts of the proposal, as in [p.parts[0]], not {name!r}")
    matches = [part for number, part in enumerate(parts, 1) if name in (part, part.title, str(number))]
    if len(matches) == 1:
        return matches[0]
    proposal = parts[0].proposal
    if isinstance(name, ProposedPart):
        text = f"{name.title!r} is a part of {name.proposal}, and the study's latest proposal is {proposal}"
        raise Refused(text, rule="parts", fix="choose from study.proposal.parts")
    choices = ", ".join(f"{number} ({part.title})" for number, part in enumerate(parts, 1))
    problem = "several parts" if matches else "no part"
    raise Refused(f"{proposal} has {problem} {name!r}", rule="parts", fix=f"choose by number from {choices}")
