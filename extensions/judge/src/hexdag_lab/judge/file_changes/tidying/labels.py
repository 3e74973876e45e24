"""Rewrites the user's strings that name the old model: keys, steps of a pipeline, printed labels and titles."""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterator
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import root_of
from hexdag_lab.judge.file_changes.text_edits import TextEdit, span

from .code import ParsedCode, PlacedEdits, are_allowed, called_name
from .flow import ModelSet
from .kinds import VARIANT, Mention, kind_of
from .replacement import ReplacedModel

MAX_LABEL_WORDS = 12  #: a longer text says something about the old model that another name would make untrue
_SHOWS = re.compile(
    r"print|display|Markdown|HTML|info|debug|warning|write|(sub)?header|(set_|sup)?(title|[xy]label)|text"
)
_SHOWING_KEYWORDS = ("label", "title", "title_text", "xlabel", "ylabel")
_SETTING_KEYWORDS = ("kind", "method", "kernel", "strategy", "booster", "boosting_type", "scale", "algorithm")
_SAVES = re.compile(r"\b(dump|save|save_model|log_model|load|open|add_argument|getenv|set_experiment)\(")
_SAVED_FILE = re.compile(r"\.(pkl|pickle|joblib|sav|skops)['\"]$")
_PATH = re.compile(r"[\w}]\.[a-z]\w{1,7}$|^\S*/\S*$")


class CodeString(NamedTuple):
    """A string, an f-string, or a name that stands for a key, as in `named_steps.rf` and `set_params(rf__depth=3)`."""

    text: ParsedCode
    node: ast.Constant | ast.JoinedStr | ast.Attribute | ast.keyword
    value: str

    @property
    def key(self) -> str:
        """Its value without the argument of a step: "rf" for "rf__max_depth"."""
        return self.value.partition("__")[0]


class RenamedLabels(NamedTuple):
    """The edits, the new key for each old one, and the strings that stay although they may mean the new model."""

    edits: PlacedEdits
    keys: dict[str, str]
    kept: list[CodeString]


def rename_labels(model: ReplacedModel, columns: Collection[str], entry: str | None = None) -> RenamedLabels:
    """Return how the strings are rewritten. `entry` is a key that must change, whatever it says."""
    result = RenamedLabels([], {}, [])
    strings = [string for text in model.code for string in _strings_in(text)]
    by_key: dict[str, list[CodeString]] = {}
    for string in strings:
        if not (string.key == entry or model.renaming.mentions(string.value)) or _is_setting(model, string):
            continue
        if _is_shown(string):
            _reword(model, string, result)
        elif string.value not in columns or string.key == entry:
            by_key.setdefault(string.key, []).append(string)
    taken = {*columns, *(string.key for string in strings if not _is_shown(string))}
    for key, uses in by_key.items():
        named = [
            use for use in uses if (models := _models_named(model, use)) is not None and model.is_about_new(models)
        ]
        if key == entry or named:
            _rename_key(model, uses, _new_key(model, key, {*taken, *result.keys.values()}), result, entry)
        elif any(mention.is_certain for mention in model.renaming.mentions(key)):
            result.kept.extend(use for use in uses if _may_mean_new(model, use))
    return result


def _strings_in(text: ParsedCode) -> Iterator[CodeString]:
    """Yield the string literals and f-strings, and the names of steps in attributes and keywords."""
    for node in text.nodes:
        parent = text.parents.get(node)
        match node:
            case ast.Constant(str(value)) if not isinstance(parent, ast.JoinedStr):
                yield CodeString(text, node, value)
            case ast.JoinedStr(parts) if not isinstance(parent, ast.FormattedValue):
                value = "".join(str(part.value) if isinstance(part, ast.Constant) else "{}" for part in parts)
                yield CodeString(text, node, value)
            case ast.Attribute(ast.Attribute(attr="named_steps" | "named_estimators_"), name):
                yield CodeString(text, node, name)
            case ast.keyword(str(name)) if "__" in name:
                yield CodeString(text, node, name)


def _is_setting(model: ReplacedModel, string: CodeString) -> bool:
    """Whether a string is an option that a library reads, as in `kernel="linear"`."""
    parent = string.text.parents.get(string.node)
    if isinstance(parent, ast.keyword) and parent.arg in _SETTING_KEYWORDS:
        return True
    if string.value.lower() == "cv" and model.new.call not in ast.walk(string.text.statement_of(string.node)):
        return not re.search(r"steps|^pipe", ast.unparse(parent or string.node))  # it is the user's cross-validation
    calls = [model.flow.classes.name_of(node) for node in string.text.around(string.node) if isinstance(node, ast.Call)]
    return bool(calls) and bool(kind_of(calls[0]) or re.search(r"scale$|_magic$|^system$", calls[0]))


def _is_shown(string: CodeString) -> bool:
    """Whether a string is only shown to people, as a title is, so that it need not match any other string."""
    inner: ast.AST = string.node
    for outer in string.text.around(inner):
        match outer:
            case ast.keyword(name) if name in _SHOWING_KEYWORDS:
                return True
            case ast.Call(function) if function is not inner:
                return bool(_SHOWS.fullmatch(called_name(outer)))
            case ast.Expr():  # a docstring
                return inner is string.node
            case ast.Assign([ast.Name(name)]):
                return "title" in name.lower()
            case ast.BinOp() | ast.Call() | ast.Attribute(attr="format" | "center" | "upper" | "ljust"):
                inner = outer
            case _:
                return False
    return False


# -- what is shown


def _subject(model: ReplacedModel, string: CodeString) -> ModelSet:
    statement = string.text.statement_of(string.node)
    parent = string.text.parents.get(statement)
    if isinstance(statement, ast.Expr) and statement.value is string.node and isinstance(parent, ast.FunctionDef):
        return model.flow.models_at(parent)
    # A title follows its plot, and a printed heading comes before its numbers.
    return model.models_near(string.text, statement, looks_up="print(" not in ast.unparse(statement))


def _may_mean_new(model: ReplacedModel, string: CodeString) -> bool:
    if _PATH.search(string.value) and not _is_shown(string):  # the user's data may be named after a model, too
        return model.is_about_new(model.flow.models_at(string.text.statement_of(string.node)))
    models = _subject(model, string)
    return model.is_about_new(models) or not model.namesakes


def _reword(model: ReplacedModel, string: CodeString, result: RenamedLabels) -> None:
    """Add to `result` the edits that rename the model in a string, or list it as kept if that is unsafe."""
    text, node = string.text, string.node
    if any(isinstance(outer, ast.JoinedStr) for outer in text.around(node)) or not _may_mean_new(model, string):
        return
    start, end = span(text.text, node)
    fields = text.fields(node) if isinstance(node, ast.JoinedStr) else []
    written = text.text[start:end]
    mentions = [
        mention
        for mention in model.renaming.mentions(written)
        if not any(first <= start + mention.start < last for first, last in fields)
        and _names_model(model, string, mention)
    ]
    if not mentions:
        return
    edits = [(text, edit) for edit in edits_at(model, written, start, mentions)]
    is_label = len(re.findall(r"[^\W\d]+", string.value)) <= MAX_LABEL_WORDS and not _has_path(string.value, model)
    is_known = model.is_about_new(_subject(model, string)) or not re.search(r"\d\.\d", string.value)  # an old score
    if is_label and is_known and are_allowed(edits):
        result.edits.extend(edits)
    else:
        result.kept.append(string)


def edits_at(model: ReplacedModel, written: str, start: int, mentions: list[Mention]) -> Iterator[TextEdit]:
    """Yield an edit for each mention in a text that begins at an offset. They leave the code in its fields alone."""
    for mention in mentions:
        tail = re.match(rf"(?i)(classifier|regressor| regression)?({VARIANT})?", written[mention.end :])
        assert tail is not None
        end = mention.end + tail.end()
        new = model.renaming.reword(written, [mention])
        yield TextEdit(start + mention.start, start + end, new[mention.start : len(new) - len(written[end:])])


def _has_path(value: str, model: ReplacedModel) -> bool:
    return any(_PATH.search(word.strip("'\"!.,")) and model.renaming.mentions(word) for word in value.split())


def _names_model(model: ReplacedModel, string: CodeString, mention: Mention) -> bool:
    """Whether a mention in a string means the replaced model, and not, say, "lr" as a learning rate."""
    if mention.is_certain:
        return True
    statement = string.text.statement_of(string.node)
    for node in ast.walk(statement):  # as in print(f"lr: {lr}")
        variable = model.flow.variable_of.get(node)
        if variable is not None and variable.name.lower() == mention.text.lower() and not variable.models:
            return False
    if mention.is_clear_in_prose:
        return model.is_about_new(_subject(model, string))
    begins_label = re.match(rf"\W*{mention.text}(?![a-z])", string.value)
    return bool(begins_label) and model.is_about_new(model.flow.models_at(statement))


# -- keys


def _models_named(model: ReplacedModel, string: CodeString) -> ModelSet | None:
    """Return the models of what a string is the name of; None if it names nothing, as when it looks something up."""
    text, node, flow = string.text, string.node, model.flow
    parent = text.parents.get(node)
    outer = text.parents.get(parent) if parent else None
    match parent:
        case ast.Dict(keys, values) if node in keys:
            return flow.models_of(values[keys.index(node)]) or None
        case ast.Subscript(ctx=ast.Store()) if isinstance(outer, ast.Assign):
            return flow.models_of(outer.value) or None
        case ast.Tuple(items) | ast.List(items) if node in items and not flow.models_of(parent):
            return _models_beside(model, parent, items.index(node)) or None
        case ast.Call(ast.Attribute(attr="get" | "pop" | "drop" | "sort_values" | "index")):
            return None
        case ast.Dict() | ast.Tuple() | ast.List() | ast.Call():
            return flow.models_of(parent) or _next_to_append(model, string)
        case ast.keyword() if outer is not None:
            return flow.models_of(outer) or None
    return None


def _next_to_append(model: ReplacedModel, string: CodeString) -> ModelSet | None:
    """Return the models that an appended string is about, as in `names.append("RF")` beside `scores.append(score)`."""
    parent = string.text.parents[string.node]
    if isinstance(parent, ast.Call) and called_name(parent) == "append":
        return model.models_near(string.text, string.text.statement_of(parent), looks_up=True)
    return None


def _models_beside(model: ReplacedModel, names: ast.List | ast.Tuple, index: int) -> ModelSet:
    """Return the models that a name in a list stands for, from lists of the same length with models or scores."""
    lists = (node for text in model.code for node in text.nodes if isinstance(node, ast.List | ast.Tuple))
    beside = model.flow.models_of(*(other.elts[index] for other in lists if len(other.elts) == len(names.elts)))
    if model.is_about_new(beside) or model.namesakes:
        return beside
    is_list_of_models = all(isinstance(item, ast.Constant) for item in names.elts) and len(names.elts) > 1
    item = names.elts[index]
    is_clear = any(mention.is_clear_in_prose for mention in model.renaming.mentions(ast.unparse(item)))
    return frozenset([model.new.call]) if is_list_of_models and is_clear and not _has_numbers(model, names) else beside


def _has_numbers(model: ReplacedModel, names: ast.expr) -> bool:
    """Whether the code near `names` has a list of floats, such as the old model's scores, copied by hand."""
    text = next(text for text in model.code if names in text.parents)
    lists = [node.elts for node in text.nodes if isinstance(node, ast.List | ast.Tuple) and node.elts]
    return any(
        all(isinstance(item, ast.Constant) and isinstance(item.value, float) for item in items) for items in lists
    )


def _new_key(model: ReplacedModel, key: str, taken: Collection[str]) -> str:
    """Return an unused key for the new model, in the style of the old `key`."""
    renaming = model.renaming
    mentions = renaming.mentions(key)
    is_name = key.isidentifier() and (not key[0].isupper() or "_" in key or key.isupper())
    if not mentions:
        choices = [renaming.new.abbreviation if is_name else renaming.new.label]
    elif key in (kind.label for kind in renaming.old):
        choices = [renaming.new.label]
    elif key.isupper() and key.isalpha():
        choices = [renaming.new.abbreviation.upper(), renaming.new.label]
    elif is_name:
        choices = list(renaming.names_for(key))
    else:
        choices = [renaming.reword(key, mentions)]
    choices += [f"{choices[0]} (tuned)", *(f"{choices[0]} {number}" for number in range(2, 100))]
    return next(choice for choice in choices if choice not in taken)


def _rename_key(
    model: ReplacedModel, uses: list[CodeString], new: str, result: RenamedLabels, entry: str | None
) -> None:
    """Rename a key in all its uses or none. If it also names another model, each use must show which it means."""
    key = uses[0].key
    named = {use: _models_named(model, use) for use in uses}
    if key != entry and any(models and not model.is_about_new(models) for models in named.values()):
        uses = [use for use in uses if model.is_about_new(named[use] or _models_asked(model, use))]
        if not all(named[use] or _models_asked(model, use) for use in named):
            result.kept.extend(uses)
            return
    edits: PlacedEdits = []
    for use in uses:
        places = use.text.find(use.node, rf"(?<!\w)(?<=['\"]){re.escape(key)}(?=['\"]|__)")
        if not isinstance(use.node, ast.Constant):
            places = use.text.find(use.node, rf"(?<![\w'\"]){re.escape(key)}(?=__|$)")
        if not places or not _is_internal(model, use):
            result.kept.append(use)
            return
        edits += [(use.text, TextEdit(start, end, new)) for start, end in places]
    # The original entry of a comparison stays, and so does the file that it is saved to.
    is_shared = key != entry and (key in model.whole.shared_keys or _may_name_saved_file(model, uses))
    if are_allowed(edits) and not is_shared:
        result.edits.extend(edits)
        result.keys[key] = new
    else:
        result.kept.append(uses[0])


def _may_name_saved_file(model: ReplacedModel, uses: list[CodeString]) -> bool:
    """Whether these strings may become part of a saved file's name, as in `dump(best, f"{name}.pkl")`.

    The names of a pipeline's steps never do.
    """
    if any("Pipeline(" in ast.unparse(use.text.statement_of(use.node)) for use in uses):
        return False
    for text in model.code:
        for node in text.nodes:
            is_built = isinstance(node, ast.JoinedStr | ast.BinOp) and _SAVED_FILE.search(ast.unparse(node))
            if is_built and model.new.call in model.flow.models_of(node):
                return True
    return False


def _models_asked(model: ReplacedModel, use: CodeString) -> ModelSet:
    """The one model of the thing in which a key is looked up, as in `pipeline.named_steps["rf"]`."""
    parent = use.text.parents[use.node]
    models = model.flow.models_of(parent.value if isinstance(parent, ast.Subscript) else use.node)
    return models if len(models) == 1 else frozenset()


def _is_internal(model: ReplacedModel, use: CodeString) -> bool:
    """Whether nothing outside the code has to match it, such as a file's name or a key of the settings."""
    text = use.text
    if _PATH.search(use.value):
        return False
    parent = text.parents[use.node]
    call = text.parents[parent] if isinstance(parent, ast.keyword) else parent
    if isinstance(call, ast.Call):
        function = model.flow.function_of(call)
        return not _SAVES.search(f"{called_name(call)}(" + (ast.unparse(function) if function else ""))
    if isinstance(parent, ast.Subscript) and isinstance(parent.ctx, ast.Load):
        return not re.search(r"(?i)conf|cfg|settings|environ|args", root_of(parent))
    return True
