"""Derives the `Tidying` of an experiment from its regions and the whole file. It reads no file, and runs nothing."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import islice
from typing import NamedTuple

from hexdag_lab.core.base.codec import encode
from hexdag_lab.core.dag.cells import Place, is_notebook
from hexdag_lab.core.dag.code.syntax import first_line
from hexdag_lab.core.dag.regions import RegionKey, RegionTexts
from hexdag_lab.core.dag.tidying import Tidying
from hexdag_lab.core.evidence.finding import Finding, caution
from hexdag_lab.core.studies.file_plan import FilePlan

from . import stale
from .code import ParsedCode, apply_edits, read_code
from .comments import comments_on_arguments, rename_comments
from .comparison import add_entry, compared_in, label_in_parallel
from .flow import ModelFlow
from .grids import fill_grid
from .grown_plots import GrownPlot, grown_plots
from .imports import imports_in, tidy_imports
from .joining import StatementPlace, join_model, numbered_statements
from .kinds import VECTORIZERS
from .labels import rename_labels
from .replacement import ModelSite, ReplacedModel, find_replacement
from .rivals import rivals_of
from .settings import allowed_edits, quoted_settings
from .variables import rename_variables

MAX_LISTED = 8  #: findings of each check; they have to fit into an event, and onto the card


def tidy(
    plan: FilePlan, old: RegionTexts, parent: RegionTexts, new: RegionTexts, earlier: Tidying, *, is_built_in: bool
) -> Tidying:
    """Return the tidying of an experiment.

    Args:
        plan: The plan of its study.
        old: The original regions.
        parent: The regions of the experiment that it builds on.
        new: Its own regions.
        earlier: The tidying of its parent, which says what built-in agents have done so far.
        is_built_in: Whether its author is a built-in agent.
    """
    whole = plan.context.whole
    if whole is None or new == old:
        return Tidying()
    before, between, code = (read_code(plan.file, whole, regions, old) for regions in (old, parent, new))
    imports = set(earlier.imports)
    if is_built_in:
        imports |= {line for _, line in imports_in(code) - imports_in(between)}
    result = Tidying(imports=tuple(sorted(imports)))
    tidied = code
    plots = [_grown_finding(plan, plot, code, before) for plot in islice(grown_plots(before, code), MAX_LISTED)]
    findings = list(plots)
    findings_if_undone = list(plots)
    last = max((key for key in old if isinstance(key, int)), default=0)
    twins: list[tuple[StatementPlace, StatementPlace]] = []
    if quotes := list(quoted_settings(before, code)):
        requoted = allowed_edits(quotes) if is_built_in else []
        tidied = apply_edits(code, requoted)
        left = [quote for quote in quotes if (quote.text, quote.edit) not in requoted]
        findings += _findings(plan, list(stale.stale_settings(left)), code, before, "")
        findings_if_undone += _findings(plan, list(stale.stale_settings(quotes)), code, before, "")
    if pair := find_replacement(before, tidied, VECTORIZERS):
        original, site = pair
        if (is_built_in and find_replacement(between, code, VECTORIZERS)) or site.class_name == earlier.vectorizer:
            result = result._replace(vectorizer=site.class_name)
        vectorizer = ReplacedModel(tidied, site, [original.class_name], whole)
        renamed = _rename(plan, vectorizer, original, before, result, last, is_allowed=bool(result.vectorizer))
        tidied, result = renamed.code, renamed.tidying
        findings += _findings(plan, renamed.spots, code, before, original.class_name)
        findings_if_undone += _findings(plan, renamed.untidied_spots, code, before, original.class_name)
    if pair := find_replacement(before, tidied):
        original, site = pair
        step = find_replacement(between, code) if is_built_in else None
        replaced = {original.class_name, *earlier.replaced}
        if step is not None and not earlier.model:  # another agent may have named its own model
            replaced.add(step[0].class_name)
        if step is not None or site.class_name == earlier.model:
            result = result._replace(model=site.class_name, replaced=tuple(sorted(replaced)))
        model = ReplacedModel(tidied, site, sorted(replaced), whole)
        if result.model and (grid := fill_grid(model, before, keeps_user_model=bool(rivals_of(model)))):
            searches = list(stale.pointless_searches(model, before))
            findings_if_undone += _findings(plan, searches, code, before, original.class_name)
            model = model.after(grid)
        renamed = _rename(plan, model, original, before, result, last, is_allowed=bool(result.model))
        tidied, result = renamed.code, renamed.tidying
        twins = list(renamed.twins)
        findings += _findings(plan, renamed.spots, code, before, original.class_name)
        findings_if_undone += _findings(plan, renamed.untidied_spots, code, before, original.class_name)
    result = result._replace(findings=_as_json(findings))
    if result.model or result.imports:
        kept = set(whole.shared_names)
        if not (result.model or is_built_in):  # what another agent leaves unused is its own business
            kept |= {line.split()[-1] for _, line in imports_in(before)}
        tidied = tidy_imports(tidied, before, result.imports, kept, last)
    result = result._replace(
        repeated=tuple(_lines(tidied, original) + _lines(tidied, copy) for original, copy in twins)
    )
    edits = dict(_changed_pieces(code, tidied))
    result = result._replace(edits=edits, findings_if_undone=_as_json(findings_if_undone) if edits else "")
    return result.undo() if earlier.is_undone and edits else result


def loses_member(plan: FilePlan, old: RegionTexts, new: RegionTexts) -> bool:
    """Return whether a built-in agent's new model would push the original out of a comparison that it cannot join."""
    whole = plan.context.whole
    if whole is None:
        return False
    with suppress(RecursionError):  # an expression in the user's code is too deep to follow
        before, code = (read_code(plan.file, whole, regions, old) for regions in (old, new))
        pair = find_replacement(before, code)
        if pair is not None and rivals_of(ReplacedModel(code, pair[1], [pair[0].class_name], whole)):
            return not tidy(plan, old, old, new, Tidying(), is_built_in=True).keeps_user_model
    return False


def _changed_pieces(
    code: Sequence[ParsedCode], tidied: Sequence[ParsedCode]
) -> Iterator[tuple[RegionKey, tuple[str, str]]]:
    for old_text, new_text in zip(code, tidied, strict=True):
        for old, new in zip(old_text.pieces, new_text.pieces, strict=True):
            if old.text != new.text:
                yield old.key, (old.text, new.text)


def _lines(code: Sequence[ParsedCode], place: StatementPlace) -> list[int]:
    text = code[place[0]]
    node = numbered_statements(text)[place[1]]
    return [int(text.key), first_line(node), node.end_lineno or node.lineno]


def _as_json(findings: Sequence[Finding]) -> str:
    return json.dumps(encode(tuple(findings))) if findings else ""


class _RenamedCode(NamedTuple):
    """The code after one pass, and what is stale in it."""

    code: list[ParsedCode]
    tidying: Tidying
    spots: list[stale.StaleSpot]
    untidied_spots: list[stale.StaleSpot]
    twins: Sequence[tuple[StatementPlace, StatementPlace]] = ()


def _rename(
    plan: FilePlan,
    model: ReplacedModel,
    original: ModelSite,
    before: Sequence[ParsedCode],
    result: Tidying,
    last: int,
    *,
    is_allowed: bool,
) -> _RenamedCode:
    """Rename what is called after the old model, keep that model in a comparison, and list what stays stale."""
    columns = [column.name for column in plan.columns]
    compared = compared_in(model.flow, model.new) if is_allowed else None
    old_list = compared_in(ModelFlow(before, model.flow.classes.kinds), original) if compared else None
    entry = (compared.label or label_in_parallel(model, compared)) if compared and old_list else ""
    variables = rename_variables(model, frozen=[plan.metric])
    labels = rename_labels(model, columns, entry or None)
    comment_edits, comments = rename_comments(model, variables.names, compared.statement if compared else None)
    edits = [*variables.edits, *labels.edits, *comment_edits]
    spots = [*stale.stale_prose(model), *stale.stale_attributes(model)]
    spots += stale.stale_code(variables.kept, (), comments)
    # If the original model stays in the comparison, a search for it and a string that names it are still true.
    explanations = comments_on_arguments(model, original.call)
    without_original = [*stale.stale_code((), labels.kept, explanations), *stale.pointless_searches(model, before)]
    untidied = [*spots, *stale.stale_edits(edits), *without_original]
    if not is_allowed:  # nothing of another agent's is rewritten
        return _RenamedCode(list(model.code), result, untidied, untidied)
    result = result._replace(names={**result.names, **variables.names}, keys={**result.keys, **labels.keys})
    has_own_label = not entry or entry in labels.keys
    if compared and old_list and has_own_label and (moved := add_entry(model, compared, original, old_list, edits)):
        result = result._replace(moved=(compared.position, len(compared.entries)))
        return _RenamedCode(apply_edits(model.code, moved), result, spots, untidied)
    is_compared = model.flow.classes.kinds is not VECTORIZERS and rivals_of(model)
    if is_compared and (
        joined := join_model(model, original, before, variables, [*labels.edits, *comment_edits], last)
    ):
        result = result._replace(names={**result.names, **joined.names})
        return _RenamedCode(joined.code, result, list(stale.stale_verdicts(model)), untidied, joined.twins)
    return _RenamedCode(apply_edits(model.code, edits), result, [*spots, *without_original], untidied)


def _place_before(
    plan: FilePlan, key: RegionKey, line: int | None, code: Sequence[ParsedCode], before: Sequence[ParsedCode]
) -> Place:
    """Convert a line of the changed code to its place in the present file, beside which the user reads a finding."""
    if line is not None:
        text, old = next(pair for pair in zip(code, before, strict=True) if pair[0].key == key)
        line = text.line_before(line, old)
    if isinstance(key, str):
        return Place(key, line=line)
    return Place(plan.file, key if is_notebook(plan.file) else None, line)


def _grown_finding(
    plan: FilePlan, plot: GrownPlot, code: Sequence[ParsedCode], before: Sequence[ParsedCode]
) -> Finding:
    text = f"This plot also draws the columns that the change adds to `{plot.variable}`"
    finding = caution("grown_plot", text, "if you do not want them there, give the plot its own list of columns")
    return finding.at(_place_before(plan, plot.key, plot.line, code, before))


def _findings(
    plan: FilePlan,
    spots: Sequence[stale.StaleSpot],
    code: Sequence[ParsedCode],
    before: Sequence[ParsedCode],
    old_class: str,
) -> Iterator[Finding]:
    """Yield warnings about pointless searches, and about text that still describes the old model."""

    def place_of(spot: stale.StaleSpot) -> Place:
        return _place_before(plan, spot.key, spot.line, code, before)

    ordered = sorted(set(spots), key=lambda spot: (isinstance(spot.key, str), spot.key, spot.line or 0, spot.what))
    for spot in [spot for spot in ordered if spot.is_search][:MAX_LISTED]:
        yield caution("pointless_search", spot.what, "delete it, or adapt it to the new model").at(place_of(spot))
    about = f"Still about {old_class}:" if old_class else "Still quotes"
    cautions = [
        caution("stale_text", f"{about} {spot.what}").at(place_of(spot)) for spot in ordered if not spot.is_search
    ]
    yield from cautions[:MAX_LISTED]
    if rest := cautions[MAX_LISTED:]:
        yield replace(rest[0], text=f"{about} {len(rest)} more, from here on")
