"""Does the file give the same score each time?

The same id also warns if the saved notebook shows another score than a clean run gives, and if a prompt contains
today's date.
"""

from __future__ import annotations

import ast
import linecache
from collections.abc import Collection, Iterable, Iterator
from inspect import signature
from typing import Any

from hexdag_lab.core.dag.code.slicing import leading_to
from hexdag_lab.core.dag.code.syntax import ImportStatement, body_of
from hexdag_lab.core.dag.magics import translate_cell
from hexdag_lab.core.evidence.finding import Finding, caution, not_run, passed
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, SeenEvaluation
from hexdag_lab.judge.plain_files.facts.result import FixHint
from hexdag_lab.judge.plain_files.facts.saved_output import contradicted_output
from hexdag_lab.judge.plain_files.facts.variant import Suspicion, Variant
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.running.tracing.trace import Division

CHECK = "repeatable"
DEFAULT_SEED = 42
_SAMPLING_CALLS = ("resample", "sample")


def check(checked: CheckedRun) -> Iterator[Finding | FixHint | Suspicion]:
    """Warn of a split without a seed, suspect other lines that draw without one, or else compare the saved output."""
    main = checked.main
    if main is None:
        yield not_run(CHECK, "Not checked for seeds, because no score was found")
        return
    run = checked.run
    leading = leading_to([statement.node for statement in run.statements], main.score.moment.statement)
    splits = _unseeded_splits(checked, main, leading)
    explained = {split.moment.statement for split in splits}
    explained |= {_fit_statement(checked, other) for other in checked.evaluations if _unseeded_parts(other)}
    drawing = (index for index in sorted(leading - explained) if run.facts[index].draws_unseeded)
    others = [index for index in drawing if not isinstance(run.statements[index].node, ImportStatement)]
    problems = [
        *_warn_of_splits(checked, splits, leading),
        *_suspect_model(checked, main),
        *_suspect_lines(checked, others),
    ]
    if problems:
        yield from problems
    elif _is_surely_seeded(main) and (contradiction := contradicted_output(checked, main)):
        yield contradiction
    else:
        yield passed(CHECK, "No missing seed was found")


def _is_surely_seeded(main: SeenEvaluation) -> bool:
    """Whether we would see any unseeded draw of the model. Those of TensorFlow and of workers are not seen."""
    if main.score.model is None or not hasattr(main.score.model.state.model.estimator, "get_params"):
        return False
    return main.score.validation is None or not _parts_that_need_a_seed(main)


def user_seed(texts: Iterable[str]) -> int:
    """Return the first `random_state` in the cells and modules, or the default. The advice and the fix both use it."""
    for text in texts:
        try:
            _, tree = translate_cell(text)
        except SyntaxError:  # a broken cell below the score
            continue
        for node in ast.walk(tree):
            match node:
                case ast.keyword(arg="random_state", value=ast.Constant(value=int(seed))):
                    return seed
    return DEFAULT_SEED


def _advise_seed(checked: CheckedRun) -> str:
    folder = checked.run.path.parent
    modules = ["".join(linecache.getlines(str(folder / path))) for path in checked.modules]
    seed = user_seed([*checked.run.file.texts.values(), *modules])
    return f"pass random_state={seed}"


# -- splits


def _unseeded_splits(checked: CheckedRun, main: SeenEvaluation, leading: Collection[int]) -> list[Division]:
    scored_split = None if main.candidate is None else main.candidate.splitter.moment
    return [
        division
        for division in checked.trace.divisions
        if division.moment.clock < main.score.moment.clock
        and (division.moment is scored_split or division.moment.statement in leading)
        and _is_unseeded_shuffle(division)
    ]


def _is_unseeded_shuffle(division: Division) -> bool:
    shuffles_by_default = division.kind == "call" or "Shuffle" in division.name or "Repeated" in division.name
    if not division.options.get("shuffle", shuffles_by_default):
        return False
    # Without a random_state, scikit-learn draws from the generator that `np.random.seed` seeds.
    return "random_state" not in division.options and "numpy" not in division.moment.generators.seeded


def _warn_of_splits(checked: CheckedRun, splits: list[Division], leading: set[int]) -> Iterator[Finding | FixHint]:
    if not splits:
        return
    sites = tuple(dict.fromkeys(site for split in splits for site in _calls_that_make(checked, split, leading)))
    text = "The split has no random_state, so your own runs will have other test rows and other scores"
    place = checked.locate(sites[0] if sites else splits[0].moment.site)
    finding = caution(CHECK, text, _advise_seed(checked)).at(place).changing_evaluation()
    yield FixHint(finding, "random_state", sites) if sites else finding


def _calls_that_make(checked: CheckedRun, split: Division, leading: set[int]) -> list[CallSite]:
    """Return the calls at which a split needs its seed. A splitter takes it where it is made, not where it splits."""
    site = split.moment.site
    if split.kind == "call":
        return [site]
    statements = [checked.run.statements[index] for index in sorted(leading)]
    trees = [(statement.node, statement.filename) for statement in statements]
    if checked.locate(site).file != checked.run.file.name:
        trees += [(node, site.file) for node in body_of("".join(linecache.getlines(site.file)))]
    return [
        _site_of(call, file)
        for tree, file in trees
        for call in _unseeded_calls(tree, [split.name])
        if "shuffle" not in split.options or "shuffle=True" in ast.unparse(call)
    ]


def _unseeded_calls(tree: ast.AST, names: Collection[str]) -> Iterator[ast.Call]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Call) and ast.unparse(node.func).rpartition(".")[2] in names:
            seeds = (ast.unparse(keyword.value) for keyword in node.keywords if keyword.arg == "random_state")
            if next(seeds, "None") == "None":
                yield node


def _site_of(call: ast.Call, file: str) -> CallSite:
    return CallSite(ast.unparse(call), "", file, call.lineno, (call.end_lineno or 0, call.end_col_offset or 0), False)


# -- models


def _fit_statement(checked: CheckedRun, evaluation: SeenEvaluation) -> int:
    if evaluation.fit is None:
        return evaluation.score.moment.statement
    return checked.statement_at(evaluation.fit.clock)


def _unseeded_parts(evaluation: SeenEvaluation) -> list[Any]:
    """Return the model, and the steps and members within it, as far as their `random_state` is None."""
    if evaluation.fit is not None:
        estimator = evaluation.fit.estimator
    elif evaluation.score.model is not None:
        estimator = evaluation.score.model.state.model.estimator
    else:
        return []
    members = estimator.get_params().values() if hasattr(estimator, "get_params") else ()
    return [part for part in (estimator, *members) if getattr(part, "random_state", 0) is None]


def _parts_that_need_a_seed(evaluation: SeenEvaluation) -> list[Any]:
    return list(filter(_may_use_its_seed, _unseeded_parts(evaluation)))


def _may_use_its_seed(part: Any) -> bool:
    """Whether an estimator's settings let its seed matter. Some of scikit-learn's draw a number and ignore it."""
    package = type(part).__module__
    if package.startswith("sklearn.svm") and hasattr(part, "probability"):
        return part.probability is True
    if package.startswith("sklearn.linear_model") and hasattr(part, "solver"):
        return part.solver in ("sag", "saga", "liblinear")
    return getattr(part, "selection", None) != "cyclic"


def _suspect_model(checked: CheckedRun, main: SeenEvaluation) -> Iterator[Suspicion]:
    """Yield a suspicion if the model's fit has drawn unseeded numbers. LightGBM and XGBoost have a fixed seed."""
    facts = checked.run.facts
    parts = _parts_that_need_a_seed(main)
    if not parts or not facts[_fit_statement(checked, main)].draws_unseeded:
        return
    rivals = (other for other in checked.evaluations if facts[_fit_statement(checked, other)].draws_unseeded)
    own = _sites_of(checked, parts)
    sites = list(own)
    if own:
        # The fix seeds the file's other models too, or one of them would win the comparison in the next run.
        for rival in rivals:
            sites += _sites_of(checked, _parts_that_need_a_seed(rival))
    place = checked.locate(own[0] if own else (main.fit or main.score.moment).site)
    name = type(next((part for part in parts if _sites_of(checked, [part])), parts[0])).__name__
    advice = _advise_seed(checked)
    yield Suspicion(
        not_run(CHECK, f"Not checked whether the score changes because {name} has no random_state", advice).at(place),
        passed(CHECK, f"{name} has no random_state, but another seed gives the same score"),
        caution(CHECK, f"{name} has no random_state, so its result changes from run to run", advice).at(place),
        sites=tuple(dict.fromkeys(sites)),
    )


def _sites_of(checked: CheckedRun, parts: list[Any]) -> list[CallSite]:
    sites = [checked.trace.models.of(part).site for part in parts if hasattr(type(part), "predict")]
    transformers = [type(part).__name__ for part in parts if not hasattr(type(part), "predict")]
    for statement in checked.run.statements if transformers else ():
        sites += [_site_of(call, statement.filename) for call in _unseeded_calls(statement.node, transformers)]
    return [site for site in sites if site is not None]


# -- other lines


def _suspect_lines(checked: CheckedRun, indexes: list[int]) -> Iterator[Suspicion]:
    """Suspect statements such as `df.sample(frac=0.8)`, a sampler, or the training of a network."""
    if not indexes:
        return
    run = checked.run
    statements = [run.statements[index] for index in indexes]
    calls = [_seedable_calls(checked, index) for index in indexes]
    sites = list(dict.fromkeys(site for own in calls for site in own))
    place = checked.locate(sites[0]) if calls[0] else run.file.locate(statements[0].cell, statements[0].first)
    advice = "give it a seed, or seed the generator above it, as with np.random.seed(0)"
    if all(calls):
        advice = _advise_seed(checked)
    text = "This line draws random numbers without a seed, so the result changes from run to run"
    if len(indexes) > 1:  # the further run does not tell which of them matters
        text = "This line and later ones draw random numbers without a seed, so the result changes from run to run"
    yield Suspicion(
        not_run(CHECK, "Not checked whether the score changes because a line draws without a seed", advice).at(place),
        passed(CHECK, "A line draws random numbers without a seed, but another seed gives the same score"),
        caution(CHECK, text, advice).at(place),
        Variant(seed=1, purpose="score"),
        tuple(sites) if all(calls) else (),
    )


def _seedable_calls(checked: CheckedRun, index: int) -> list[CallSite]:
    """Return the calls whose random_state would seed a statement. A sampler gets it where it is made."""
    statements = checked.run.statements
    own = statements[index]
    calls = filter(_takes_random_state, _unseeded_calls(own.node, _SAMPLING_CALLS))
    sites = [_site_of(call, own.filename) for call in calls]
    if any(drawn.moment.statement == index for drawn in checked.trace.resamplings):
        samplers = [name for name, value in checked.run.variables.items() if _is_random_sampler(value)]
        for statement in statements[: index + 1]:
            sites += [_site_of(call, statement.filename) for call in _unseeded_calls(statement.node, samplers)]
    return sites


def _is_random_sampler(value: Any) -> bool:
    return isinstance(value, type) and hasattr(value, "fit_resample") and "random_state" in signature(value).parameters


def _takes_random_state(call: ast.Call) -> bool:
    """Whether a call samples rows and takes `random_state`, unlike `random.sample(rows, 5)` or `df.resample("D")`."""
    if isinstance(call.func, ast.Name):
        return call.func.id == "resample"
    return ast.unparse(call.func).endswith(".sample") and len(call.args) < 2
