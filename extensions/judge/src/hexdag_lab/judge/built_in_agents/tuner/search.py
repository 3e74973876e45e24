"""Chooses the tuner's next candidate from the scores so far: first the cheap and likely, then Optuna on the best."""

from __future__ import annotations

import logging
import re
import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from math import inf, sqrt
from statistics import median

import optuna
from optuna.distributions import BaseDistribution, CategoricalDistribution, FloatDistribution, IntDistribution

from .families import BY_CLASS, Knob, KnobValue
from .space import WORDS, Attempted, Candidate, KnobKey, SearchSpace
from .writing import spelled

OPEN_ROUNDS = 4  #: rounds in which each of the three best models is tuned, before the best gets most turns
RANDOM_TRIALS = 4  #: scores of a model that Optuna needs before it learns from them
MOST_FAILURES = 6  #: by which a model's failures may outnumber its scores, before it is given up
MOST_DRAWS = 20  #: that give only what was tried already, after which a model has nothing left
MAX_LAG = 2.0  #: standard errors behind the best, beyond which a model waits until the others are tuned
RETRY_MARGIN = 2.0  #: on the time of a stopped candidate, which may be only a lower bound
MAX_SLOWDOWN = 2.0
MIN_COMPARED_SECONDS = 10.0  #: shorter times say more about the machine's load than about the settings
_PENALTY_FACTORS = (0.3, 3.0)
_TREE_FACTORS = (0.6, 1.7, 1.25)
_STUDY_NAME = "hexdag-lab-tuner"

# Optuna announces each new study. This hides only ours, and leaves the owner's settings of its log alone.
logging.getLogger("optuna.storages._in_memory").addFilter(lambda record: _STUDY_NAME not in record.getMessage())


def next_candidate(
    space: SearchSpace,
    history: Sequence[Attempted],
    seed: int,
    *,
    noise: float | None = None,
    allowed: float = inf,
    keeps_user_model: Callable[[Candidate], bool] = lambda candidate: False,
) -> tuple[Candidate, str] | None:
    """Return what to try next, and the reason. The same history and seed give the same answer.

    `noise` is the standard error of a difference between two kinds of model, and `allowed` the seconds that it has.
    `keeps_user_model` tells whether a new model would join the file's comparison of models, and so replace none."""
    # A faster leader needs less time for its verdict, so `allowed` may grow. What was too slow then gets another try.
    history = [past for past in history if not (past.is_too_slow and RETRY_MARGIN * past.seconds < allowed)]
    by_model = {model: [past for past in history if past.candidate.model == model] for model in space.models()}
    lagging = _lagging(by_model, noise)
    for start in _waiting_starts(space, by_model, lagging):
        attempts = by_model[start.model]
        if _expected_seconds(start, attempts) <= allowed:
            reason = _first_reason(space, start, is_retry=_is_retry(attempts), keeps_user_model=keeps_user_model(start))
            return start, reason + _of_words(space, start)
    for model in _in_turn(space, by_model, lagging):
        attempts = by_model[model]
        knobs = space.knobs(model)
        candidate = _refine(knobs, attempts, noise or 0.0, allowed)
        candidate = candidate or _ask_optuna(model, knobs, attempts, f"{seed} {len(history)}", allowed)
        if candidate is not None:
            reason = _tuning_reason(space, candidate, attempts, keeps_user_model=keeps_user_model(candidate))
            return candidate, reason + _of_words(space, candidate)
    return None


def _waiting_starts(
    space: SearchSpace, by_model: Mapping[str, Sequence[Attempted]], lagging: set[str]
) -> Iterator[Candidate]:
    """Yield the first start of each quick model, the other starts of the leader, and then those of the rest."""
    waiting = {}
    for model, attempts in by_model.items():
        is_retry = _is_retry(attempts)
        has_failed = bool(attempts) and all(past.has_failed for past in attempts) and not is_retry
        if not has_failed and not (model in lagging and _has_come_again(attempts)):
            tried = [past.candidate for past in attempts if not past.is_earlier]
            waiting[model] = [
                start for start in _first_candidates(space, model, attempts) if is_retry or start not in tried
            ]
    unchanged = space.unchanged()
    is_new = {
        model: all(past.is_earlier or past.candidate == unchanged for past in attempts)
        for model, attempts in by_model.items()
    }
    for model in space.quick_models():
        if is_new[model]:
            yield from waiting.get(model, [])[:1]
    leader = max(by_model, key=lambda model: _best_gain(by_model[model]))
    if leader in space.quick_models():
        yield from waiting.get(leader, [])
    for model, starts in waiting.items():
        if is_new[model]:
            yield from starts[:1]
    for model, starts in waiting.items():
        if model not in lagging or _is_retry(by_model[model]):
            yield from starts


def _is_retry(attempts: Sequence[Attempted]) -> bool:
    return len(attempts) == 1 and attempts[0].deserves_retry


def _expected_seconds(candidate: Candidate, attempts: Sequence[Attempted]) -> float:
    """Estimate a candidate's time from its model's tries on this code, scaled by the trees; 0 if there are none."""
    rounds = BY_CLASS[candidate.model][0].rounds if candidate.model else ""

    def count_trees(model: Candidate) -> float:
        numbers = [value for (_, name), value in model.values.items() if name == rounds and isinstance(value, int)]
        return numbers[-1] if numbers else 1

    measured = (past for past in attempts if past.seconds and not past.is_earlier and not past.has_failed)
    per_tree = [past.seconds / count_trees(past.candidate) for past in measured]
    return median(per_tree) * count_trees(candidate) if per_tree else 0.0


def _lagging(by_model: Mapping[str, Sequence[Attempted]], noise: float | None) -> set[str]:
    if not noise:
        return set()
    gains = {model: _best_gain(attempts) for model, attempts in by_model.items() if _gains(attempts)}
    return {model for model, gain in gains.items() if gain < max(gains.values()) - MAX_LAG * noise}


def _has_come_again(attempts: Sequence[Attempted]) -> bool:
    candidates = [past.candidate for past in attempts if past.gain is not None]
    return any(candidates.count(candidate) > 1 for candidate in candidates)


def _first_candidates(space: SearchSpace, model: str, attempts: Sequence[Attempted]) -> list[Candidate]:
    """Return the candidates to try before tuning a model. After new features, earlier ones come again.

    New features may favor another kind of model.
    """
    starts = space.starts(model)
    earlier = [past for past in attempts if past.is_earlier and past.gain is not None]
    if not earlier or not model:
        return starts
    if space.finds_rounds(model):
        earlier = [past._replace(candidate=_as_start(past.candidate, starts)) for past in earlier]
    tried = [past.candidate for past in earlier]
    latest = [past for index, past in enumerate(earlier) if past.candidate not in tried[index + 1 :]]
    best = max(latest, key=lambda past: past.gain or 0.0).candidate
    # The last start is the most cautious one, which new features do not help more than the others.
    again = [start for start in starts[:-1] if tried.count(start) == 1]
    return [best, *(start for start in starts if start not in tried), *again]


def _as_start(candidate: Candidate, starts: Sequence[Candidate]) -> Candidate:
    """Return the start from which a candidate differs only in its number of trees, which new features change."""
    rounds = BY_CLASS[candidate.model][0].rounds
    for start in starts:
        if all(value == start.values[key] for key, value in candidate.values.items() if key[1] != rounds):
            return start
    return candidate


def _in_turn(space: SearchSpace, by_model: Mapping[str, Sequence[Attempted]], lagging: set[str]) -> list[str]:
    """The models that are worth tuning, beginning with the one whose turn it is."""
    models = [model for model, attempts in by_model.items() if space.knobs(model) and not _is_hopeless(attempts)]
    models.sort(key=lambda model: -_best_gain(by_model[model]))
    if len(models) < 2:
        return models
    turn = sum(max(0, len(attempts) - len(space.starts(model))) for model, attempts in by_model.items())
    if turn < 3 * OPEN_ROUNDS:
        first = min(models[:3], key=lambda model: len(by_model[model]) / sqrt(len(space.knobs(model))))
    else:
        first = models[turn % 3 == 2]
    # A model with one setting is soon at its best, and then waits for the others.
    ordered = [first, *(model for model in models if model != first)]
    return sorted(ordered, key=lambda model: (len(by_model[model]) // (8 * len(space.knobs(model))), model in lagging))


def _best_gain(attempts: Sequence[Attempted]) -> float:
    """Return the best gain measured on this code, or else the best on earlier code, as an estimate."""
    measured = _gains([past for past in attempts if not past.is_earlier])
    return max(measured or _gains(attempts), default=-inf)


def _gains(attempts: Sequence[Attempted]) -> list[float]:
    return [past.gain for past in attempts if past.gain is not None]


def _is_hopeless(attempts: Sequence[Attempted]) -> bool:
    failures = sum(past.has_failed or past.is_too_slow for past in attempts)
    return 0 < failures == len(attempts) or failures >= len(_gains(attempts)) + MOST_FAILURES


def _best_for_its_time(scored: Sequence[Attempted], noise: float) -> Candidate:
    """Return the best candidate that is not much slower than another whose gain is the same within the noise.

    Each step from slow settings is slow too, which a gain within the noise is not worth.
    """
    top = max(_gains(scored))
    close = [past for past in scored if (past.gain or 0.0) >= top - noise]
    quickest = min(past.seconds for past in close)
    limit = MAX_SLOWDOWN * max(quickest, MIN_COMPARED_SECONDS)
    return max((past for past in close if past.seconds <= limit), key=lambda past: past.gain or 0.0).candidate


def _refine(
    knobs: Mapping[KnobKey, Knob], attempts: Sequence[Attempted], noise: float, allowed: float
) -> Candidate | None:
    """Take one step from the best settings of boosting or a linear model. Optuna needs more scores than that."""
    current = [past for past in attempts if not past.is_earlier]
    scored = [past for past in current if past.gain is not None]
    if not scored:
        return None
    best = _best_for_its_time(scored, noise)
    if not best.model or not (BY_CLASS[best.model][0].rounds or BY_CLASS[best.model][0].has("coef_")):
        return None
    tried = [past.candidate for past in current]
    untried = (step for step in _steps_from(best, knobs, tried) if step not in tried)
    steps = [step for step in untried if _expected_seconds(step, scored) <= allowed]

    def times_beaten(step: Candidate) -> int:
        """How many worse settings lie in about that direction."""
        direction = _direction(best, step)
        others = (_direction(best, other) for other in tried)
        return sum(direction <= other and len(other) <= len(direction) + 1 for other in others)

    return min(steps, key=times_beaten, default=None)


def _steps_from(best: Candidate, knobs: Mapping[KnobKey, Knob], tried: Sequence[Candidate]) -> Iterator[Candidate]:
    """Yield the settings with more trees at a lower rate, and those in which one argument differs."""
    rounds = BY_CLASS[best.model][0].rounds
    names = [name for (_, name), knob in knobs.items() if name != rounds and not knob.choices]
    slower = [{rounds: 2, "learning_rate": 0.7}] if rounds else []
    singles = [{name: factor} for factor in (_TREE_FACTORS if rounds else _PENALTY_FACTORS) for name in names]
    for factors in [*slower, *singles]:
        values = dict(best.values)
        for key, value in best.values.items():
            if key[1] in factors and isinstance(value, int | float):
                values[key] = knobs[key].rounded(value * factors[key[1]])
        yield best._replace(values=values)
    for key, knob in knobs.items():
        untried = (choice for choice in knob.choices if all(other.values[key] != choice for other in tried))
        yield from (best._replace(values={**best.values, key: choice}) for choice in untried)


def _direction(start: Candidate, end: Candidate) -> set[tuple[KnobKey, KnobValue]]:
    """For each setting that differs, whether it rises, or else its new value."""
    direction: set[tuple[KnobKey, KnobValue]] = set()
    for key, new in end.values.items():
        old = start.values[key]
        if new != old:
            direction.add((key, new > old if isinstance(old, int | float) and isinstance(new, int | float) else new))
    return direction


def _ask_optuna(
    model: str, knobs: Mapping[KnobKey, Knob], attempts: Sequence[Attempted], seed: str, allowed: float
) -> Candidate | None:
    """Ask Optuna for values that were not tried yet. A failure counts as the worst score."""
    ranges = {str(setting): _distribution(knob) for setting, knob in knobs.items()}
    number = zlib.crc32(seed.encode())
    sampler = optuna.samplers.TPESampler(seed=number, n_startup_trials=RANDOM_TRIALS)
    search = optuna.create_study(study_name=_STUDY_NAME, direction="maximize", sampler=sampler)
    worst = min(_gains(attempts), default=0.0) - 1
    for past in attempts:
        if past.gain is not None or past.has_failed or past.is_too_slow:
            values = {str(setting): _within(knob, past.candidate.values[setting]) for setting, knob in knobs.items()}
            gain = worst if past.gain is None else past.gain
            search.add_trial(optuna.create_trial(params=values, distributions=ranges, value=gain))
    for draw in range(MOST_DRAWS):
        if draw == 3:
            search.sampler = optuna.samplers.RandomSampler(seed=number)
        drawn = search.ask(ranges).params
        candidate = Candidate(model, {setting: knob.rounded(drawn[str(setting)]) for setting, knob in knobs.items()})
        candidate = _with_enough_trees(candidate, knobs, attempts)
        is_new = all(past.candidate != candidate or past.is_earlier for past in attempts)
        if is_new and _expected_seconds(candidate, attempts) <= allowed:
            return candidate
    return None


def _with_enough_trees(candidate: Candidate, knobs: Mapping[KnobKey, Knob], attempts: Sequence[Attempted]) -> Candidate:
    """Scale a candidate's trees to its learning rate, from the best so far: half the rate needs twice the trees.

    Drawn independently, the two mostly give models that stop too early.
    """
    scored = [past for past in attempts if past.gain is not None]
    rounds = BY_CLASS[candidate.model][0].rounds if candidate.model else ""
    keys = {name: (where, name) for where, name in knobs}
    if not scored or rounds not in keys or "learning_rate" not in keys:
        return candidate
    trees = keys[rounds]
    rate = keys["learning_rate"]
    best = max(scored, key=lambda past: past.gain or 0.0).candidate
    match best.values[trees], best.values[rate], candidate.values[rate]:
        case int(best_trees), float(best_rate), float(new_rate):
            enough = knobs[trees].rounded(best_trees * best_rate / new_rate)
            return candidate._replace(values={**candidate.values, trees: enough})
    return candidate


def _distribution(knob: Knob) -> BaseDistribution:
    if knob.choices:
        return CategoricalDistribution(knob.choices)
    if isinstance(knob.low, int):
        return IntDistribution(knob.low, int(knob.high), log=knob.log)
    return FloatDistribution(knob.low, knob.high, log=knob.log)


def _within(knob: Knob, value: KnobValue) -> KnobValue:
    """The value in a range that is most like one outside it, such as None for no limit or "sqrt"."""
    if knob.choices:
        return value if value in knob.choices else knob.choices[0]
    if isinstance(value, str):
        value = sqrt(abs(knob.low * knob.high))
    nearest = knob.high if value is None else min(max(value, knob.low), knob.high)
    return round(nearest) if isinstance(knob.low, int) else nearest


def _first_reason(space: SearchSpace, start: Candidate, *, is_retry: bool, keeps_user_model: bool) -> str:
    title, knobs = BY_CLASS[start.model][0].title, space.knobs(start.model)
    values = _listed({setting: value for setting, value in start.values.items() if value != knobs[setting].default})
    reason = f"Try {title} with {values or 'its usual settings'}"
    if is_retry:
        return f"{reason} again, now prepared for this data"
    if start.model != space.own:
        return f"{reason}, {_relation_to_own(space, title, keeps_user_model=keeps_user_model)}"
    return f"{reason}, on scaled features" if space.steps(start.model) else reason


def _tuning_reason(
    space: SearchSpace, candidate: Candidate, attempts: Sequence[Attempted], *, keeps_user_model: bool
) -> str:
    title = BY_CLASS[candidate.model][0].title if candidate.model else "the parameters"
    how = "Explore" if len(_gains(attempts)) < RANDOM_TRIALS else "Tune"
    if candidate.model != space.own:
        relation = _relation_to_own(space, title, keeps_user_model=keeps_user_model)
        return f"{how} {title}, {relation}: {_listed(candidate.values)}"
    return f"{how} {re.sub('^an? ', 'the ', title)}: {_listed(candidate.values)}"


def _relation_to_own(space: SearchSpace, new_title: str, *, keeps_user_model: bool) -> str:
    title = BY_CLASS[space.own][0].title
    if title == new_title:  # two classes are "gradient boosting"
        title = space.own
    return f"beside {title}" if keeps_user_model else f"in place of {title}"


def _listed(values: Mapping[KnobKey, KnobValue]) -> str:
    return ", ".join(f"{name}={spelled(value)}" for (where, name), value in values.items() if where != WORDS)


def _of_words(space: SearchSpace, candidate: Candidate) -> str:
    call = space.new_vectorizer(candidate)
    return f"; with {call}" if call else ""
