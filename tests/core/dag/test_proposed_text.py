"""The rules for code that arrives as text, and for the source of live functions."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import DagError, SchemaError
from hexdag_lab.core.dag.code.proposed_text.changes import change_to, checked_removals, text_params, texts_by_node
from hexdag_lab.core.dag.code.proposed_text.names import check_bindings, check_imports, check_withheld, resolved
from hexdag_lab.core.dag.code.proposed_text.parsing import checked_parameters, entry_function
from hexdag_lab.core.dag.code.proposed_text.pullable import check_one_namespace, check_takes_effect
from hexdag_lab.core.dag.code.source.capture import source_of_node
from hexdag_lab.core.dag.code.source.definitions import Definition, NodeSource, file_text, import_of
from hexdag_lab.core.dag.code.source.pieces import code_in, same_function
from hexdag_lab.worker.source import SourceText

KNOWN = {
    part.place: part
    for part in (
        Definition("pipe", "RATE", "constant", "RATE = 2"),
        Definition("pipe", "COLUMNS", "constant", "COLUMNS = ['a']"),
        Definition("pipe", "scale", "function", "def scale(x):\n    return x * RATE", (("pipe", "RATE"),)),
        Definition("pipe", "FRAME", "data", "FRAME = ...", lacks="a DataFrame"),
        Definition("pipe", "holdout", "withheld", "holdout = ...", lacks="the holdout"),
        import_of("pipe", "helpers", ("helpers", "")),
        Definition("helpers", "clean", "function", "def clean(x):\n    return x"),
    )
}
HERS = {name: part for (module, name), part in KNOWN.items() if module == "pipe"}
LIMIT, API_KEY = 3, "abc"


def load():
    return LIMIT, API_KEY


def fit(load):
    return load


def renamed_fit(load):
    return load  # only the name and this comment differ


DAG = hx.Dag.of(hx.node(load), hx.node(fit))


def needs(text):
    used, _ = resolved("fit", text, "pipe", KNOWN, loaded=(), nodes=DAG)
    return [part.name for part in used]


def test_a_text_gets_what_it_uses_each_after_what_that_needs():
    assert needs("def fit(load): return scale(load)") == ["RATE", "scale"]
    assert needs("def fit(load): return helpers.clean(load.query('a > @RATE'))") == ["RATE", "helpers", "clean"]


@pytest.mark.parametrize(
    ("expression", "said"),
    [
        ("scal(1)", "did you mean scale"),
        ("helpers.claen(1)", r"did you mean helpers\.clean"),
        ("load", "add a parameter named load"),
        ("FRAME", "not available to it"),
    ],
)
def test_a_name_that_a_text_cannot_have_is_refused_with_the_fix(expression, said):
    with pytest.raises(SchemaError, match=said):
        needs(f"def fit(): return {expression}")


@pytest.mark.parametrize(
    "text",
    [
        "RATE = 3",
        "COLUMNS.append('b')",
        "COLUMNS[0] = 'b'",
        "def f():\n    global RATE\n    RATE = 3",
        "def f(): helpers.clean = 1",
    ],
)
def test_a_text_may_not_give_a_name_of_the_owner_another_meaning(text):
    with pytest.raises(SchemaError, match="a new meaning"):
        check_bindings("fit", text, HERS, {"fit"})


def test_a_text_may_repeat_a_definition_in_another_layout():
    check_bindings("fit", "RATE = 1 + 1\ndef scale(x): return (x*RATE)", HERS, {"fit"})


def test_a_text_may_not_use_what_a_study_withholds():
    with pytest.raises(SchemaError, match="may not use holdout"):
        check_withheld("fit", "def fit(): return holdout()", "pipe", KNOWN)


def test_an_import_that_is_sure_to_fail_is_refused_unless_the_text_can_do_without():
    with pytest.raises(SchemaError, match="did you mean loads"):
        check_imports("fit", "from json import lods", KNOWN, by_owner=False)
    check_imports("fit", "try:\n    from json import lods\nexcept ImportError:\n    pass", KNOWN, by_owner=False)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("def other(): pass", "defines only other"),
        ("@hx.node\ndef fit(depth): pass", "leave out the decorator"),
        ("def fit(depth): pass  # \u202e", "invisible character"),
        ("return 1", "invalid Python"),
        ("def fit(depth, source): pass", "cannot be called source"),
        ("def fit(): pass", "without the parameter 'depth'"),
    ],
)
def test_a_text_that_cannot_be_its_nodes_function_is_refused(text, said):
    with pytest.raises((SchemaError, DagError), match=said):
        checked_parameters("fit", entry_function(text, "fit", None), ["depth"])


def test_a_new_version_of_a_helper_is_refused_if_the_owners_code_would_pass_it_over():
    text = "RATE = 3\ndef fit(): return scale(1)"
    with pytest.raises(SchemaError, match="the new RATE would not take effect, because scale would still use"):
        check_takes_effect("fit", text, "fit", "pipe", KNOWN, unaffected=[HERS["scale"]], nodes={"fit"})


@pytest.mark.parametrize(
    ("texts", "said"),
    [
        (
            {"fit": "N = 1\ndef fit(): return N", "load": "N = 2\ndef load(): return N"},
            "the text of load has another N",
        ),
        ({"scale": "def scale(): return 1"}, "already uses the name scale"),
        ({"fit": "load = 1\ndef fit(): return load", "load": "def load(): return 1"}, "is the name of a node"),
    ],
)
def test_texts_that_could_not_stand_in_one_file_are_refused(texts, said):
    specs = [
        hx.NodeSpec(name, SourceText(name, []), params=text_params(text, "")).but(source=NodeSource("pipe", name))
        for name, text in texts.items()
    ]
    with pytest.raises(SchemaError, match=said):
        check_one_namespace(DAG, hx.Dag.of(*specs), texts, KNOWN)


def test_a_text_with_the_functions_of_two_nodes_changes_both():
    texts = texts_by_node(DAG, {"fit": "def load(): return 1\ndef fit(): return 2\n"}, by_owner=False)
    assert texts == {"fit": "def fit(): return 2\n", "load": "def load(): return 1\n"}


def test_a_node_is_removed_or_changed_but_not_both():
    assert list(DAG.apply(change_to(DAG, {}, {"fit"}, {}, rerun=True))) == ["load"]
    with pytest.raises(DagError, match="both changed and removed"):
        checked_removals(DAG, {"fit"}, texts={"fit"}, params=set())


def test_the_source_of_a_node_has_its_constants_without_their_secrets():
    text = file_text(source_of_node(DAG.nodes["load"]).definitions)
    assert text == 'API_KEY = "<hidden>"\nLIMIT = 3\n\n\ndef load():\n    return LIMIT, API_KEY'


def test_a_function_is_the_same_under_another_name():
    assert same_function(DAG.nodes["fit"], hx.NodeSpec("fit", renamed_fit))
    assert not same_function(DAG.nodes["fit"], hx.NodeSpec("fit", load))


def test_a_chain_of_helpers_is_kept_whole_in_any_order():
    texts = {
        "fit": "a()",
        "a": "b()",
        "b": "a() + c()",
        "c": "b() + d()",
        "d": "c() + e()",
        "e": "d()",
        "unused": "a()",
    }
    definitions = [
        Definition("pipe", name, "function", f"def {name}():\n    return {text}") for name, text in texts.items()
    ]
    for order in (definitions, definitions[::-1]):
        code = code_in(NodeSource("pipe", "fit", tuple(order)))
        assert sorted(piece.name for piece in code.pieces) == ["a", "b", "c", "d", "e"]
