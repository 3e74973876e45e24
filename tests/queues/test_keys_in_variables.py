"""A long value of an environment variable `…_KEY` is a secret, whatever its format."""

import os
import runpy

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.secrets import is_named_secret, is_secret_variable, secrets_among
from hexdag_lab.core.runs import pinned

OLD, NEW = "k1.Zq8mW2xT7vLp4RbN.c9Hs3KdY6fJa1UeG5oXi", "k2.Bn5tQ9wE3rMy7CxV.h2Lp8SdF4gKj6ZaU0iOe"  # invented


@hx.node(each="tickets")
def handle(ticket: str) -> str:
    if ticket == "fails":
        raise PermissionError(f"nobody knows {os.environ['IDP_KEY']}")
    return os.environ["IDP_KEY"][:2]


@pytest.fixture
def queue_with(monkeypatch):
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:

        def define(key):
            monkeypatch.setenv("IDP_KEY", key)
            return lab.queue("access", hx.Dag.of(handle))

        yield define


@pytest.mark.parametrize(
    ("name", "value", "is_secret"),
    [
        ("IDP_KEY", OLD, True),
        ("IDP_KEY", "correct horse battery", True),
        ("IDP_KEY", "/a-b_c+d/e-f_g+h1", True),
        ("IDP_KEY", "a.b.c.d.e.f.g.h1", True),
        ("IDP_KEY", "a.b.c.d.e.f.g.1", False),
        ("IDP_KEY", "customers.by.their.name", False),
        ("SORT_KEY", "created at, then 2nd name", False),
        ("S3_KEY", "exports/2024/orders.csv", False),
        ("MONKEY", "twelve monkeys and 1 more", False),
        ("MAPS_KEY", "abcdefghijklmnopq", True),
        ("SHOP_API_KEY", "short-one", True),
    ],
)
def test_which_variables_are_secrets(name, value, is_secret):
    assert is_secret_variable(name, value) == is_secret
    assert secrets_among({name: value}) == [value] * is_secret
    assert (name not in pinned.held_variables({name: value})) == is_secret


def test_a_constant_of_that_name_stays_readable():
    assert not is_named_secret("ANSWER_KEY", "1 a, 2 c, 3 b, 4 d")


def test_a_new_key_needs_no_proposal_and_is_in_no_error(queue_with):
    queue_with(OLD)
    desk = queue_with(NEW)
    assert not desk.proposals
    desk.add({"T1": "works", "T2": "fails"})
    with pytest.warns(UserWarning, match="nobody knows <hidden>"):
        assert desk.wait()["handle"]["T1"] == "k2"


def test_a_key_in_place_of_a_toy_is_shown_as_hidden(queue_with):
    queue_with("idp-1")
    (change,) = queue_with(NEW).inbox()
    assert "os.environ['IDP_KEY'] = '<hidden>'" in change.diff


def test_a_key_that_an_earlier_release_has_approved_needs_no_new_proposal(queue_with, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(pinned, "_held_text", lambda name, value: value if name == "IDP_KEY" else "<hidden>")
        queue_with(OLD)
        (change,) = queue_with(NEW).inbox()
        change.vote("dana", "approve")
        change.wait()
    assert not queue_with(NEW).inbox()
    assert not queue_with(OLD).inbox()


def test_a_global_that_was_read_from_such_a_variable_is_hidden(tmp_path, monkeypatch):
    monkeypatch.setenv("IDP_KEY", OLD)
    script = tmp_path / "desk.py"
    script.write_text(
        "import os\nimport hexdag_lab as hx\n"
        "LOGIN = os.environ['IDP_KEY']\n"
        "def handle():\n    return len(LOGIN)\n"
        "with hx.Lab(pool='inline', store='memory://') as lab:\n    code = lab.start(hx.Dag.of(handle)).code()\n"
    )
    code = runpy.run_path(str(script), run_name="__main__")["code"]
    assert 'LOGIN = "<hidden>"' in code
