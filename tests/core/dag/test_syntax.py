"""The names, scopes and attribute chains of a text."""

import ast
import threading

import pytest

from hexdag_lab.core.dag.code import syntax
from hexdag_lab.core.dag.code.syntax import copy_tree


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("def f(a): return a + RATE", {"RATE"}),
        ("def top(a): return a", set()),
        ("def f(a=A):\n    def g(): return a, B\n    return g", {"A", "B"}),
        ("def f():\n    import np\n    return [np.log(x) for x in XS]", {"XS"}),
        ("class C(Base):\n    n = 1\n    def m(self): return n", {"Base", "n"}),
        ("def f(:", set()),
    ],
)
def test_a_text_reads_the_globals_that_no_scope_of_it_binds(text, names):
    assert syntax.global_names(text) == names


def test_the_names_of_a_text_say_which_ones_somebody_else_must_define():
    names = syntax.names_in(
        "N = 1\ndef f(df):\n    global M\n    M = len(df.query('a > @LIMIT'))\n    return N + M + K"
    )
    assert (names.bound, names.assigned, names.mentioned, names.required) == ({"N", "f"}, {"M"}, {"LIMIT"}, {"K"})
    assert not syntax.names_in("from math import *\nX = tau").required


@pytest.mark.parametrize(
    ("text", "is_local"),
    [
        ("def f(x): return x", True),
        ("def f():\n    from a import x\n    return x", True),
        ("def f(x):\n    def g():\n        nonlocal x\n        return x", True),
        ("def f():\n    def g(): x = 1\n    return x", False),
        ("def f():\n    global x\n    x = 1\n    return x", False),
        ("def f(x=x): pass", False),
    ],
)
def test_a_name_is_local_where_python_says_so(text, is_local):
    parts = list(ast.walk(ast.parse(text)))
    [name] = [part for part in parts if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Load)]
    assert syntax.is_local(name, [part for part in parts if name in ast.walk(part)]) is is_local


@pytest.mark.parametrize(
    ("text", "plain", "by_getattr"),
    [("a.b.c", "abc", "abc"), ("getattr(a.b, 'c').d", "", "abcd"), ("a().b", "", ""), ("getattr(a, b)", "", "")],
)
def test_an_attribute_chain_begins_with_a_name(text, plain, by_getattr):
    expression = ast.parse(text, mode="eval").body
    assert syntax.attribute_chain(expression) == tuple(plain)
    assert syntax.attribute_chain(expression, by_getattr=True) == tuple(by_getattr)


def test_each_name_of_an_import_is_bound_by_a_statement_of_its_own():
    assert syntax.bindings("import a.b, c as d\nX=(1)") == {"a.b": "import a.b", "d": "import c as d", "X": "X = 1"}


def test_layout_comments_and_docstrings_are_no_part_of_a_tree():
    def tree(text):
        return syntax.tree_bytes(ast.parse(text).body[0])

    assert tree("def f(a):\n    'Doc.'\n    return (a+1)  # more") == tree("def f(a): return a + 1")
    assert tree("def f(a): return a + 1") != tree("def f(a): return a + 1.0")


def test_a_copy_of_a_tree_leaves_out_what_a_traceback_has_hung_on_its_shared_nodes(monkeypatch):
    tree = ast.parse("total + 1", mode="eval")
    monkeypatch.setattr(tree.body.left.ctx, "parent", threading.Lock(), raising=False)  # it cannot be copied

    copy = copy_tree(tree)
    copy.body.left.id = "count"

    assert (ast.unparse(tree), ast.unparse(copy)) == ("total + 1", "count + 1")
