"""A worker imports the user's modules afresh. If an address then differs, or a variable does not load, it is named."""

import importlib
import subprocess
import sys
from hashlib import sha256

import pytest

import hexdag_lab as hx
from hexdag_lab.pickling.module_addresses import AddressWatch, addresses_in_modules
from hexdag_lab.pickling.ship import load, pack
from tests.worker.notebook_cells import new_notebook

SQLALCHEMY = "from sqlalchemy import create_engine\nfrom sqlalchemy.orm import scoped_session, sessionmaker\n"
SESSION = SQLALCHEMY + "staging = create_engine('sqlite:///staging.db')\n"
SESSION += "it = sessionmaker(bind=create_engine('sqlite:///live.db'))\n"
HOLDER = "class Holder:\n    pass\nit = Holder()\n"


@pytest.fixture
def warnings_after(monkeypatch, tmp_path):
    """Import a module and change it; return what a worker says of a fresh import."""
    monkeypatch.syspath_prepend(tmp_path)

    def compare(text, change):
        (tmp_path / "own_shop.py").write_text(text)
        exec(change, vars(importlib.import_module("own_shop")))
        facts = addresses_in_modules(["own_shop"], None)
        assert "hunter2" not in repr(facts)
        del sys.modules["own_shop"]
        warnings = []
        watch = AddressWatch(warnings.append)
        watch.expect(facts)
        importlib.import_module("own_shop")
        watch.compare()
        return warnings

    yield compare
    sys.modules.pop("own_shop", None)


@pytest.mark.parametrize(
    ("module", "change", "shown"),
    [
        (SESSION, "it.configure(bind=staging)", "is sqlite:///live.db there, not sqlite:///staging.db"),
        (SESSION + "it = scoped_session(it)", "it.configure(bind=staging)", "staging.db"),
        ("import redis\nit = redis.Redis(port=1, password='hunter2')", "it = redis.Redis(port=2)", "is 1 there, not 2"),
        ("import httpx\nit = httpx.Client(base_url='http://a')", "it.base_url = 'http://b/hunter2'", "not http://b."),
        (HOLDER + "it.database = 'live.db'", "it.database = 'staging.db'", "not staging.db"),
        (HOLDER + "it.x = 'pg://u:hunter2@a/d'", "it.x = 'pg://u:h/@?hunter2@b/d?password=hunter2'", "not pg://b/d"),
        (HOLDER + "it.dsn = 'host=a password=hunter2'", "it.dsn = 'host=b password=hunter2'", "`it.dsn` differs"),
        (HOLDER + "it.url = 'pg://u:hunter2@a/d'", "it.url = 'pg://u:other@a/d'", ""),
        (HOLDER + "it.url = ''", "it.url = 'http://a'", ""),
        (HOLDER + "it.url = 'http://a'", "it.url = None", ""),
        (HOLDER + "it.last_url = 'http://a'", "it.last_url = 'http://b'", ""),
        (SESSION, "it().close()", ""),
    ],
)
def test_another_address_is_named_without_its_password(warnings_after, module, change, shown):
    warnings = warnings_after(module, change)
    assert len(warnings) == bool(shown)
    assert all(text.startswith("`it` of the module own_shop") and shown in text for text in warnings)
    assert "hunter2" not in "".join(warnings)


WHERE = """
def where():
    with open("used", "a") as used:
        used.write(it().get_bind().url.database)
    return it().get_bind().url.database
"""
PROGRAM = """
import hexdag_lab as hx
import own_shop

def configure():
    own_shop.it.configure(bind=own_shop.staging)

configure()

@hx.node(each="tickets")
def solve(ticket):
    return own_shop.where()

@hx.node(each="tickets")
def solve_later(ticket):
    from own_shop import where
    return where()

@hx.node(each="tickets", setup=configure)
def advised(ticket):
    return own_shop.where()

if __name__ == "__main__":
    with hx.Lab(workers=1) as lab:
        for node in (advised, NODE):
            try:
                print(lab.start(hx.Dag.of(node), inputs={"tickets": {"T1": 1}}).wait(120)[node.name])
            except hx.RunFailed as error:
                print("`it` of the module own_shop" in str(error))
"""


@pytest.mark.slow
@pytest.mark.parametrize("node", ["solve", "solve_later"])
def test_another_address_fails_a_node_before_it_is_used_and_the_advice_works(tmp_path, node):
    (tmp_path / "own_shop.py").write_text(SESSION + WHERE)
    (tmp_path / "desk.py").write_text(PROGRAM.replace("NODE", node))
    done = subprocess.run([sys.executable, "desk.py"], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.splitlines() == ["{'T1': 'staging.db'}", "True"]
    assert (tmp_path / "used").read_text() == "staging.db"


@pytest.fixture
def cells(monkeypatch, tmp_path):
    monkeypatch.setenv("OPENAI_API_KEY", "sk-invented")
    monkeypatch.setenv("OPENAI_BASE_URL", "http://127.0.0.1:9/v1")
    return new_notebook(monkeypatch, tmp_path)


def loaded(names):
    data = pack(hx.NodeSpec("solve", names["solve"]))
    return load(data, sha256(data).hexdigest()).fn


BROKEN = "class Broken:\n    def __reduce__(self): return int, ('x',)\n"
MISSING = "import importlib\nclass Broken:\n    def __reduce__(self): return importlib.import_module, ('not_there',)\n"


@pytest.mark.parametrize(
    ("cell", "says_install"),
    [
        (BROKEN + "it = Broken()\ndef solve(): return it", False),
        (BROKEN + "ok, it = [1], {'a': [Broken()]}\ndef helper(): return it\ndef solve(): return ok, helper()", False),
        (BROKEN + "def make(it):\n    return lambda: it\nsolve = make(Broken())", False),
        (MISSING + "it = Broken()\ndef solve(): return it", True),
    ],
)
def test_a_failure_to_load_names_its_variable(cells, cell, says_install):
    with pytest.raises(hx.SchemaError, match="because of the variable `it`") as caught:
        loaded(cells(cell))
    assert ("install" in str(caught.value)) is says_install


def test_an_object_that_forwards_its_attributes_is_loaded(cells):
    config = """
class Config:
    def __init__(self): self._model = {'name': 'gpt'}
    def __getattr__(self, name):
        if name in self._model: return self._model[name]
        raise AttributeError(name)
"""
    assert loaded(cells(config, "it = Config()\ndef solve(): return it.name"))() == "gpt"


@pytest.mark.slow
def test_an_agent_from_a_factory_is_named_and_the_advice_works(cells):
    agent = "helper = Agent('openai-chat:gpt-4o', name=name)"
    solve = "def solve():\n        return helper.name"
    cells("from pydantic_ai import Agent")
    with pytest.raises(hx.SchemaError, match="make `helper` inside `solve`, or at the top level"):
        loaded(cells(f"def make(name):\n    {agent}\n    {solve}\n    return solve\nsolve = make('a')"))
    inside = solve.replace("return", f"{agent}; return")
    assert loaded(cells(f"def make(name):\n    {inside}\n    return solve\nsolve = make('a')"))() == "a"
    assert loaded(cells(f"name = 'b'\n{agent}\n{solve}"))() == "b"
