"""Writes fitted steps into the text: the lines that carry raw columns to the model, and the transformer for them."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.core.dag.code.slicing import bound_by
from hexdag_lab.core.dag.code.syntax import ImportStatement, first_line, name_nodes
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.judge.built_in_agents.tuner.families import LIGHTGBM, Family
from hexdag_lab.judge.built_in_agents.tuner.pipelines import ModelPipeline, column_transformer_of, pipeline_around
from hexdag_lab.judge.built_in_agents.tuner.reading import EstimatorCall, estimator_calls, nodes_in, statements_in
from hexdag_lab.judge.built_in_agents.tuner.writing import WIDTH, TextEdit, edited, fill_lines, span, with_imports
from hexdag_lab.judge.file_changes.text_edits import margin_at

from .placing import insert_above
from .reading import Regions, keyed_statements, quotation_mark
from .recipe import Feature, FeatureSite, StepRoute, quote

MAX_DENSE_TERMS = 200  #: of all text columns together, for a model whose time grows with each column
COMPONENTS = 40  #: of a text with many terms, for such a model. They keep more than its commonest terms do
INDENT = "    "
_MODULES = {
    "make_column_transformer": "sklearn.compose",
    "TruncatedSVD": "sklearn.decomposition",
    "TfidfVectorizer": "sklearn.feature_extraction.text",
    "SimpleImputer": "sklearn.impute",
    "KFold": "sklearn.model_selection",
    "make_pipeline": "sklearn.pipeline",
    "OneHotEncoder": "sklearn.preprocessing",
    "StandardScaler": "sklearn.preprocessing",
    "TargetEncoder": "sklearn.preprocessing",
    "hstack": "scipy.sparse",
}


class _TransformerEntry(NamedTuple):
    """One step of a column transformer, as code."""

    name: str
    transformer: str
    columns: str


def write_steps(regions: Regions, route: StepRoute, steps: Sequence[Feature]) -> dict[RegionKey, str] | None:
    """Return the regions with the steps; None if a statement or the model that these need is gone."""
    try:
        return _StepWriter(regions, route, steps).write()
    except LookupError:
        return None


def _model_call(regions: Regions, route: StepRoute) -> EstimatorCall | None:
    """Find the call that constructs the route's model by what it is assigned to, since lines and classes change."""
    if route.model is None:
        return None
    region, label, number = route.model
    calls = estimator_calls(regions, route.imports)
    return [call for call in calls if (call.place, call.label) == (region, label)][number]


def _is_quick_on_words(family: Family) -> bool:
    return family is LIGHTGBM or family.has("coef_") or family.has("feature_log_prob_")


class _StepWriter:
    """Raises `LookupError` for what the regions no longer have."""

    def __init__(self, regions: Regions, route: StepRoute, steps: Sequence[Feature]) -> None:
        self._regions = regions
        self._route = route
        self._mark = quotation_mark(regions)
        self._columns = list(dict.fromkeys(step.sources[0] for step in steps))
        self._words = [step for step in steps if step.has_words]
        self._means = [step.sources[0] for step in steps if step.step == "means"]
        self._indicators = [step.sources[0] for step in steps if step.step == "indicators"]
        self._call = _model_call(regions, route)
        takes_sparse = self._call is None or self._call.family.takes_sparse
        self._is_sparse = bool(self._words) and takes_sparse and not route.needs_dense
        self._is_dense = bool(self._words) and not self._is_sparse and not route.is_beside_sparse
        self._edits: dict[RegionKey, list[TextEdit]] = {region: [] for region in regions}

    def write(self) -> dict[RegionKey, str]:
        """Return the text of each region with the fitted steps and their imports written in."""
        if self._route.encoded:
            self._carry()
            region, line = self._encode_in_place(self._route.encoded)
        elif self._route.labels:
            region, line = self._stack()
        else:
            self._carry()
            region, line = self._wrap()
        edits = self._edits[region]
        written = {key: edited(text, self._edits[key]) for key, text in self._regions.items()}
        code = "".join(edit.text for edit in edits).replace("np.hstack(", "")  # only SciPy's needs an import
        modules = {name: module for name, module in _MODULES.items() if f"{name}(" in code}
        written[region] = with_imports(written, region, line, modules, self._route.imports)
        return written

    # -- the raw columns

    def _carry(self) -> None:
        """Take the columns past the file's drops and encoders, and join them by the index."""
        route = self._route
        if route.target is None:
            return
        if route.target.statement == route.source.statement and len(route.target.frames) == 1:
            columns = self._selection()
        else:
            columns = self._set_aside()
        # Unlike `join`, this can run twice.
        lines = [f"{frame} = {frame}.assign(**{columns})" for frame in route.target.frames]
        self._insert(route.target, lines)

    def _set_aside(self) -> str:
        variable = self._free_name("texts" if self._words else "categories")
        self._insert(self._route.source, [f"{variable} = {self._selection()}"])
        return variable

    def _selection(self) -> str:
        route = self._route
        names = ", ".join(quote(name, self._mark) for name in self._columns)
        cleaning = route.cleaning.replace('"', self._mark)
        code = f"{route.source.frames[0]}[[{names}]]{cleaning}"
        return f"{code}.add_suffix({quote(route.suffix, self._mark)})" if route.suffix else code

    # -- the transformer

    def _entries(self) -> Iterator[_TransformerEntry]:
        """Yield the column transformer's entries: vectorizers, target encoding and one-hot encoding."""
        for step in self._words:
            column = quote(step.sources[0] + self._route.suffix, self._mark)
            yield _TransformerEntry(step.name, self._vectorizer(step), column)
        if self._means:
            encoder = self._route.target_encoder.replace('"', self._mark)
            yield _TransformerEntry("target_mean", encoder, self._list_of(self._means))
        if self._indicators:
            encoder = f"OneHotEncoder(handle_unknown={quote('ignore', self._mark)}, sparse_output=False)"
            yield _TransformerEntry("indicators", encoder, self._list_of(self._indicators))

    def _list_of(self, columns: Sequence[str]) -> str:
        return f"[{', '.join(quote(name + self._route.suffix, self._mark) for name in columns)}]"

    def _vectorizer(self, step: Feature) -> str:
        analyzer = f"analyzer={quote('char', self._mark)}, " if step.step == "characters" else ""
        all_terms = f"TfidfVectorizer({analyzer}ngram_range=(1, 2), min_df=2)"
        if self._is_sparse and (self._call is None or _is_quick_on_words(self._call.family)):
            return all_terms
        if self._is_dense and step.has_many_terms:
            return f"make_pipeline({all_terms}, TruncatedSVD({COMPONENTS}, random_state=0))"
        return f"TfidfVectorizer({analyzer}max_features={MAX_DENSE_TERMS // len(self._words)})"

    @property
    def _needs_threshold(self) -> bool:
        """Whether a vectorizer's sparse matrix has to be made dense."""
        return self._is_dense and not all(step.has_many_terms for step in self._words)

    def _transformer(self, variable: str, margin: str, options: Sequence[str]) -> list[str]:
        """Return the lines that assign a `make_column_transformer(...)` to `variable`."""
        if self._needs_threshold:
            options = [*options, "sparse_threshold=0"]
        entries = list(self._entries())
        shared = [entry for entry in entries if sum(entry.transformer == other.transformer for other in entries) > 1]
        above: list[str] = []
        items: list[str] = []
        if len({entry.transformer for entry in shared}) == 1:  # each column gets a copy of it
            name = self._free_name("vectorizer")
            above = [f"{name} = {shared[0].transformer}"]
            pairs = [f"({name}, {entry.columns})," for entry in shared]
            items = fill_lines(pairs, WIDTH - len(margin) - len(INDENT))
            entries = [entry for entry in entries if entry not in shared]
        items += self._item_lines(entries, margin + INDENT)
        items += [f"{', '.join(options)},"] if options else []
        return [*above, f"{variable} = make_column_transformer(", *(INDENT + item for item in items), ")"]

    def _item_lines(
        self, entries: Iterable[_TransformerEntry], margin: str, *, with_names: bool = False
    ) -> Iterator[str]:
        """Yield the code of each entry as a tuple, on two lines if one is too long."""
        for entry in entries:
            start = f"({quote(entry.name, self._mark)}, " if with_names else "("
            line = f"{start}{entry.transformer}, {entry.columns}),"
            if len(margin + line) <= WIDTH:
                yield line
            else:
                yield from (f"{start}{entry.transformer},", f" {entry.columns}),")

    # -- within the model

    def _wrap(self) -> tuple[RegionKey, int]:
        """Put a column transformer before the model, or extend the user's. Return the region and line."""
        call = self._call
        if call is None:
            raise LookupError("no model")
        text = self._regions[call.place]
        pipeline = pipeline_around(text, call.node)
        existing = pipeline and pipeline.steps and column_transformer_of(pipeline.steps[0], self._regions, call.place)
        if existing:
            region, transformer = existing
            self._extend(region, transformer)
            return region, transformer.lineno

        variable = self._free_name("encoder")
        # The tuner may make a dense matrix sparse, so that needs them too, unless the user's own steps follow.
        others = list(self._route.other_steps) if self._words and not (pipeline and pipeline.steps) else []
        if pipeline is None:
            start, end = span(text, call.node)
            self._edits[call.place] += TextEdit(start, start, f"make_pipeline({variable}, "), TextEdit(end, end, ")")
        elif self._is_sparse and pipeline.steps:  # the scaler would refuse a sparse matrix, and spoil the weights
            others = [text[slice(*span(text, step))] for step in pipeline.steps]
            self._replace_steps(call.place, pipeline, variable, len(pipeline.steps))
        else:
            self._replace_steps(call.place, pipeline, variable, 0)
        statement = _statement_of(text, call.node)
        margin = margin_at(text, span(text, statement)[0])
        lines = self._transformer(variable, margin, [f"remainder={self._remainder(others)}"])
        self._edits[call.place].insert(0, insert_above(text, statement, lines))
        return call.place, first_line(statement)

    def _remainder(self, steps: Sequence[str]) -> str:
        if len(steps) > 1:
            return f"make_pipeline({', '.join(steps)})"
        return steps[0] if steps else quote("passthrough", self._mark)

    def _replace_steps(self, region: RegionKey, pipeline: ModelPipeline, variable: str, count: int) -> None:
        """Put the transformer in the place of the first `count` steps."""
        text = self._regions[region]
        start, _ = span(text, pipeline.items[0])
        end, _ = span(text, pipeline.items[count])
        item = f"({quote(variable, self._mark)}, {variable})" if pipeline.has_names else variable
        before = text[text.rfind("\n", 0, start) + 1 : start]
        separator = ", " if before.strip() else f",\n{before}"
        self._edits[region].append(TextEdit(start, end, item + separator))

    def _extend(self, region: RegionKey, transformer: ast.Call) -> None:
        """Add the steps to the user's own column transformer."""
        text = self._regions[region]
        keywords = {keyword.arg: keyword.value for keyword in transformer.keywords}
        first = transformer.args[0] if transformer.args else keywords["transformers"]
        items = first.elts if isinstance(first, ast.List) else transformer.args
        start, end = span(text, items[-1])
        margin = text[text.rfind("\n", 0, start) + 1 : start]
        if margin.strip():
            margin = margin_at(text, start) + INDENT
        new_items = list(self._item_lines(self._entries(), margin, with_names=isinstance(first, ast.List)))
        lacks_threshold = self._needs_threshold and "sparse_threshold" not in keywords
        ends_with_steps = not keywords and not isinstance(first, ast.List)
        if lacks_threshold and ends_with_steps:  # a keyword has to follow the new steps too
            new_items.append("sparse_threshold=0,")
        lines = "".join(f"\n{margin}{line}" for line in new_items)
        rest = text[end:].partition("\n")[0]
        if rest.partition("#")[0].strip() == ",":  # the user's comment stays with the step
            self._edits[region].append(TextEdit(end + len(rest), end + len(rest), lines))
        else:
            self._edits[region].append(TextEdit(end, end, "," + lines.removesuffix(",")))
        if lacks_threshold and not ends_with_steps:
            _, last = span(text, (transformer.keywords or transformer.args)[-1])
            self._edits[region].append(TextEdit(last, last, ", sparse_threshold=0"))

    # -- in the frames

    def _encode_in_place(self, site: FeatureSite) -> tuple[RegionKey, int]:
        """Write lines that encode each column in its place, so that a plot of importances still fits."""
        [entry] = self._entries()
        variable = self._free_name("encoder")
        training, *others = (f"{frame}[{entry.columns}]" for frame in site.frames)
        lines = [
            f"{variable} = {entry.transformer}",
            f"{training} = {variable}.fit_transform({training}, {self._route.labels[0]})",
            *(f"{columns} = {variable}.transform({columns})" for columns in others),
        ]
        return self._insert_once(site, lines)

    # -- beside the matrix

    def _stack(self) -> tuple[RegionKey, int]:
        """Write lines that stack the encoded columns onto each matrix, whose rows the labels' index tells."""
        route = self._route
        assert route.target is not None
        columns = self._set_aside()
        variable = self._free_name("encoder")
        text = self._regions[route.target.region]
        statement = keyed_statements(text)[route.target.statement]
        margin = margin_at(text, span(text, statement)[0])
        is_sparse = self._is_sparse or route.is_beside_sparse
        options = ["sparse_threshold=1"] if is_sparse and not route.is_beside_sparse else []
        lines = self._transformer(variable, margin, options)
        for number, (matrix, labels) in enumerate(zip(route.target.frames, route.labels, strict=True)):
            rows = f"{columns}.loc[{labels}.index]"
            encoded = f"{variable}.transform({rows})" if number else f"{variable}.fit_transform({rows}, {labels})"
            if is_sparse:
                lines.append(f"{matrix} = hstack([{matrix}, {encoded}]).tocsr()")
            else:
                lines.append(f"{matrix} = np.hstack([{matrix}, {encoded}])")
        if not is_sparse and not route.has_numpy:
            lines.insert(0, "import numpy as np")
        return self._insert_once(route.target, lines)

    # -- the user's text

    def _insert(self, site: FeatureSite, lines: Sequence[str]) -> None:
        text = self._regions[site.region]
        statement = keyed_statements(text)[site.statement]
        self._edits[site.region].append(insert_above(text, statement, lines))

    def _insert_once(self, site: FeatureSite, lines: Sequence[str]) -> tuple[RegionKey, int]:
        """Add lines that must not run twice. Above a cell's first statement, they end the cell that makes the rows."""
        statement = keyed_statements(self._regions[site.region])[site.statement]
        places = list(self._regions)
        above = places[places.index(site.region) - 1]
        own, earlier = (statements_in(self._regions[region]) for region in (site.region, above))
        is_first = all(isinstance(other, ImportStatement) for other in own if other.lineno < statement.lineno)
        are_cells = isinstance(above, int) and isinstance(site.region, int) and above < site.region
        if not (are_cells and is_first and earlier and _assigns(earlier[-1], site.frames) and not statement.col_offset):
            self._insert(site, lines)
            return site.region, first_line(statement)
        end = len(self._regions[above].rstrip("\n"))
        self._edits[above].append(TextEdit(end, end, "".join(f"\n{line}" for line in lines)))
        return above, first_line(earlier[-1])

    def _free_name(self, name: str) -> str:
        """Return an unused variant of a name, or raise `IndexError`, which `write_steps` catches."""
        taken = {node.id for text in self._regions.values() for node in name_nodes(*statements_in(text))}
        names = (name, f"extra_{name}", f"further_{name}")
        return [free for free in names if free not in taken and free not in self._route.taken][0]  # noqa: RUF015


def _assigns(statement: ast.stmt, variables: Sequence[str]) -> bool:
    return not statement.col_offset and not bound_by(statement).isdisjoint(variables)


def _statement_of(text: str, call: ast.Call) -> ast.stmt:
    """Return the innermost statement that has a call."""
    holders = [node for node in nodes_in(text) if isinstance(node, ast.stmt) and call in ast.walk(node)]
    return holders[-1]
