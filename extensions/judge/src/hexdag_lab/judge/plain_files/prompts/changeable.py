"""Finds the regions of a file that have its prompt. Agents read these, so none of them may have rows."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook, statements_of
from hexdag_lab.core.dag.code.syntax import first_line
from hexdag_lab.core.dag.regions import RegionKey, region_name
from hexdag_lab.core.studies.plan_parts import PromptText
from hexdag_lab.judge.file_changes.experiments.prompt_rules import copies_row
from hexdag_lab.judge.file_changes.experiments.prompt_search import find_prompt_texts
from hexdag_lab.judge.file_changes.history.settings import name_of, read_settings
from hexdag_lab.judge.plain_files.source.cells import PlainFile
from hexdag_lab.judge.plain_files.source.request import FileRequest

from .scored_pass import ScoredPass

RULE = "no-prompt"


class ChangeablePrompt(NamedTuple):
    """The strings that may change, and the cells and the other files that have them."""

    texts: tuple[PromptText, ...]
    cells: dict[int, str]
    files: dict[str, str]


def find_changeable(
    request: FileRequest, modules: Mapping[str, str], read_files: Sequence[str], scored: ScoredPass
) -> ChangeablePrompt:
    """Return what a study may change. Raises `Refused` if there is nothing."""
    regions: dict[RegionKey, str] = {}
    regions.update(_cells_of(request.file).items())
    regions.update({**modules, **_text_files(request, read_files, scored)}.items())
    numbers = sorted({number for row in scored.rows for number in row.calls} - scored.judge_calls)
    found = find_prompt_texts(
        regions,
        [scored.calls[number].prompt() for number in numbers if scored.calls[number].is_chat],
        of_judge=[scored.calls[number].prompt() for number in sorted(scored.judge_calls)],
        fixed={*(str(row.label) for row in scored.rows), *scored.grader.constants.values()},
    )
    name = request.file.name
    texts = [text.place for text in found]
    if not texts:
        fix = "keep it in a string of the file or of a module, or in a text or JSON file"
        raise Refused(f"the prompt of {name} was not found in its code", rule=RULE, fix=fix)
    places = [region_name(name, text.region, request.file.prompts) for text in texts]
    texts = [text for text in texts if _is_allowed(request, text.region, regions[text.region])]
    if not texts:
        fix = "name that place, or leave out cells= and may_change="
        raise Refused(f"the prompt is in {places[0]}, which you have not allowed to change", rule=RULE, fix=fix)
    inputs = [row.input for row in scored.rows]
    with_rows = {key for key in {text.region for text in texts} if _has_rows(regions[key], inputs)}
    if all(text.region in with_rows for text in texts):
        where = region_name(name, texts[0].region, request.file.prompts)
        fix = "move the prompt to a cell, a constant or a file of its own"
        raise Refused(f"{where} has both the prompt and scored rows, which agents must not read", rule=RULE, fix=fix)
    keys = {text.region for text in texts} - with_rows
    return ChangeablePrompt(
        texts=tuple(text for text in texts if text.region in keys),
        cells={key: text for key, text in regions.items() if key in keys and isinstance(key, int)},
        files={key: text for key, text in regions.items() if key in keys and isinstance(key, str)},
    )


def _cells_of(file: PlainFile) -> dict[int, str]:
    """Return the cells. A script gets one for each top-level statement, so that each is Python by itself."""
    if is_notebook(file.name):
        return dict(file.texts)
    spans: list[tuple[int, int]] = []
    for node in statements_of(file.texts[1]):
        first = first_line(node)
        if spans and spans[-1][1] >= first:  # after a semicolon
            first = spans.pop()[0]
        spans.append((first, node.end_lineno or first))
    return {first: file.between(first, last)[first] for first, last in spans}


def _text_files(request: FileRequest, paths: Sequence[str], scored: ScoredPass) -> dict[str, str]:
    """Return the texts of those files that may hold a prompt, by name: no code and no rows."""
    home = Path(request.path).parent
    texts = {}
    for path in map(Path, paths):
        is_other = path.suffix.lower() in (".py", ".ipynb") or path.name in scored.row_files
        if not is_other and (content := read_settings(path)) is not None:
            try:
                texts[name_of(path, home)] = content.decode("utf-8-sig").replace("\r\n", "\n")
            except UnicodeError:
                continue
    return texts


def _is_allowed(request: FileRequest, key: RegionKey, text: str) -> bool:
    name = key if isinstance(key, str) else request.file.name
    if request.may_change is not None and name not in request.may_change:
        return False
    if request.cells is None or isinstance(key, str):
        return request.cells is None or request.may_change is not None
    last = key if is_notebook(name) else key + text.rstrip("\n").count("\n")
    return key <= request.cells[1] and last >= request.cells[0]


def _has_rows(region: str, inputs: Sequence[str]) -> bool:
    """Whether a region of code has the rows' inputs. Those of a word or two are known only by their quotes.

    Code spells a line break as two characters.
    """
    quoted = sum(f'"{text}"' in region or f"'{text}'" in region for text in inputs)
    return 2 * quoted > len(inputs) or copies_row("", region.replace("\\n", " "), inputs)
