"""A secret that passes through a global is never stored in plain, and a node that runs again gets the corrected one."""

from hashlib import sha256

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.source.capture import definitions_of
from hexdag_lab.pickling import encrypted_code, ship
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from tests.worker.notebook_cells import new_notebook

OLD, NEW, UNRELATED = "it was-withdrawn", "it is-valid-now", "of the-database"  # none looks like a key
READERS = """
from openai import OpenAI
from pydantic import BaseModel, SecretStr
def getpass(): return os.environ['SERVICE_API_KEY']
def dotenv_values(): return {'SERVICE_API_KEY': getpass(), 'DB': os.environ['DB']}
class Settings(BaseModel):
    api_key: str = ''
    hidden: SecretStr = SecretStr('')
"""
NODES = """
def first():
    assert 'valid' in {0}
    return 'one'

def second(first):
    assert 'valid' in {0}
    return 'two'
"""
ROUTES = [
    ("k = os.getenv('SERVICE_API_KEY')\nclient = OpenAI(api_key=k)", "client.api_key"),
    ("k = os.environ['SERVICE_API_KEY']", "OpenAI(api_key=k).api_key"),
    ("k = getpass()\nk = k.strip()", "k"),
    ("k = getpass()\nheaders = {'x-id': f'id {k}'}", "headers['x-id']"),
    ("cfg = dotenv_values()\nclient = OpenAI(api_key=cfg['SERVICE_API_KEY'])", "client.api_key"),
    ("settings = Settings(api_key=getpass())", "settings.api_key"),
    ("settings = Settings(hidden=getpass())", "settings.hidden.get_secret_value()"),
    ("headers = {'x-id': os.environ['SERVICE_API_KEY']}", "headers['x-id']"),
]


@pytest.fixture
def cells(monkeypatch, tmp_path):
    monkeypatch.setenv("SERVICE_API_KEY", OLD)
    monkeypatch.setenv("DB", UNRELATED)
    run = new_notebook(monkeypatch, tmp_path)
    run(READERS)
    return run


def failed_run(lab, names):
    run = lab.start(hx.Dag.of(names["first"], names["second"]))
    with pytest.raises(hx.RunFailed):
        run.wait(60)
    return run


@pytest.mark.slow
@pytest.mark.parametrize(("made", "read"), ROUTES)
def test_a_retry_uses_the_corrected_key_and_neither_key_is_stored(cells, monkeypatch, tmp_path, made, read):
    names = cells(made, NODES.format(read))
    monkeypatch.chdir(tmp_path)
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", blobs=str(tmp_path / "blobs")) as lab:
        run = failed_run(lab, names)
        monkeypatch.setenv("SERVICE_API_KEY", NEW)
        cells(made)
        run.retry().wait()
        assert run.wait(60)["second"] == "two"
        texts = [
            run.code(),
            repr(run.dag.nodes["first"].source),
            repr(definitions_of("__main__", {"k": names.get("k")})),
        ]
    stored = [file.read_bytes() for file in tmp_path.rglob("*") if file.is_file()]
    everything = b"".join([*stored, *map(str.encode, texts)])
    assert [secret for secret in (OLD, NEW, UNRELATED) if secret.encode() in everything] == []


@pytest.mark.slow
@pytest.mark.parametrize("edit", ["", "MODEL = 'b'", "rows = bytearray(9999)"])
def test_a_retry_brings_no_other_edit(cells, edit):
    made = "k = getpass()\nclient = OpenAI(api_key=k)\nMODEL = 'a'\nrows = bytearray(b'x' * 9999)"
    nodes = NODES.format("(k, client, MODEL, rows)")
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = failed_run(lab, cells(made, nodes))
        before = run.dag.nodes["first"].blob
        cells(made, nodes, edit)
        run.retry().wait()
        assert run.dag.nodes["first"].blob == before


@pytest.mark.slow
def test_a_rerun_uses_the_corrected_key(cells, monkeypatch):
    made = ROUTES[0][0]
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(cells(made, "def f(): return client.api_key")["f"]))
        assert run.wait(60)["f"] == OLD
        monkeypatch.setenv("SERVICE_API_KEY", NEW)
        cells(made)
        run.rerun("f").wait()
        assert run.wait(60)["f"] == NEW


def test_a_default_hides_the_secret_of_a_global(monkeypatch, tmp_path):
    monkeypatch.setenv("SERVICE_API_KEY", OLD)
    names = new_notebook(monkeypatch, tmp_path)("k = os.environ['SERVICE_API_KEY']", "def f(k=k): return 1")
    assert hx.NodeSpec("f", names["f"]).code.defaults == '{"k":"<hidden>"}'


def test_only_the_labs_key_opens_stored_code_and_a_worker_checks_it_against_its_blob():
    key = HmacKey()
    opened = encrypted_code.with_key(ship.pack_value(OLD, "a text"), key.mac)
    blob = encrypted_code.to_blob(opened)
    name = sha256(blob).hexdigest()
    assert OLD.encode() not in blob + encrypted_code.from_blob(blob, HmacKey().mac)
    assert ship.unpack(encrypted_code.from_blob(blob, key.mac), name) == OLD
    with pytest.raises(hx.SchemaError, match="damaged"):
        ship.unpack(opened.replace(b"withdrawn", b"exchanged"), name)
