"""Secrets are masked however they are spelled, and ordinary code stays as it is."""

import ast
import random
import string

import pytest

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.base.secrets import is_same_but_for_masks, masked_settings, masked_text, secrets_among
from hexdag_lab.core.dag.code.secrets import masked, masked_code
from hexdag_lab.worker.failures import failure_of
from tests.depth import either

NAMES = [
    *("password", "db_password", "PGPASSWORD", "DB_PASS", "passphrase", "api_key", "apiKey", "API_TOKEN", "hf_token"),
    *("KAGGLE_KEY", "MAPS_KEY", "AWS_SECRET_ACCESS_KEY", "client_secret", "clientSecret", "GITHUB_PAT", "token"),
]
PYTHON = [
    "NAME = 'VALUE'",
    "NAME: str = 'VALUE'",
    "NAME = b'VALUE'",
    "NAME = f'VALUE'",
    "NAME = '''VALUE'''",
    "NAME = (\n    'VALUE'\n)",
    "größe = 'ü'; self.NAME = 'VALUE'",
    "first = NAME = 'VALUE'",
    "user, NAME = 'ada', 'VALUE'",
    "NAME = os.getenv('A') or 'VALUE'",
    "os.environ['NAME'] = 'VALUE'",
    "os.environ.setdefault('NAME', 'VALUE')",
    "os.environ.update(NAME='VALUE')",
    "os.putenv('NAME', 'VALUE')",
    "found = getenv('NAME', 'VALUE')",
    "client = connect(\n    host='db',\n    NAME='VALUE',\n)",
    "settings = {'user': 'ada', 'NAME': 'VALUE'}",
    "def connect(NAME='VALUE'): ...",
    "parser.add_argument('--NAME', default='VALUE')",
    "reader.option('NAME', 'VALUE')",
    "get(url, headers={'Authorization': 'Bearer VALUE'})",
    "get(url, headers={'X-Api-Key': 'VALUE'})",
    "header = 'Bearer VALUE'",
    "get(url, auth=('ada', 'VALUE'))",
    "HTTPBasicAuth('ada', 'VALUE')",
    "wandb.login(key='VALUE')",
    "dsn = 'host=db user=ada password=VALUE'",
    "dsn = f'Server={host};Uid=ada;Pwd=VALUE;'",
    "dsn = 'AccountName=ada;AccountKey=VALUE==;Suffix=net'",
    "engine('postgresql://ada:VALUE@db/shop')",
    "engine(f'postgresql://ada:VALUE@{host}/shop')",
    "read('https://example.org/rows.csv?page=1&NAME=VALUE')",
    "read('https://example.org/rows.csv?sv=1&sig=VALUE')",
    'loads(\'{"NAME": "VALUE"}\')',
    "use('sk-proj-VALUE')",
    "use('hf_VALUE', 'ghp_VALUE', 'gsk_VALUE', 'glpat-VALUE')",
    "use('eyJhbGciOiJIUzI1.eyJzdWIiOiIxMjM0.VALUE')",
    "pem = '''-----BEGIN PRIVATE KEY-----\nVALUE\n-----END PRIVATE KEY-----'''",
    "os.system('curl -u ada:VALUE example.org')",
    "get_ipython().run_line_magic('env', 'NAME VALUE')",
    "# NAME = 'VALUE'",
    "rows = 1  # NAME: VALUE",
    "# %env NAME VALUE",
]
SHELL = [
    "export NAME=VALUE",
    "export NAME='VALUE'",
    "NAME=VALUE python train.py",
    "tool login --NAME VALUE",
    "tool login --NAME=VALUE",
    "aws configure set NAME VALUE",
    "curl -H 'Authorization: Bearer VALUE' example.org",
    "curl example.org \\\n  -H 'x-api-key: VALUE'",
    "curl -u ada:VALUE example.org",
    "git clone https://VALUE@example.org/ada/shop",
    "pip install -i https://ada:VALUE@example.org/simple shop",
    'echo \'{"username":"ada","key":"VALUE"}\' > kaggle.json',
    "mysql -u ada -pVALUE",
    "wandb login VALUE",
]
MAGICS = [
    *(f"%{magic} NAME{sign}VALUE" for magic in ("env", "set_env") for sign in ("=", " ", " = ")),
    "%time client = connect(NAME='VALUE')",
    "%sql postgresql://ada:VALUE@db/shop",
    *(f"{mark}{line}" for line in SHELL for mark in ("!", "lines = !")),
]
AROUND = [
    "CODE",
    "%matplotlib inline\nCODE",
    "CODE\n!echo it's ü",
    "%%time\nCODE",
    "for row in\nCODE",
    "CODE\ndf.head?",
]
CELLS = [
    *(around.replace("CODE", code) for code in PYTHON + MAGICS for around in AROUND),
    *(f"%%bash\ncd data\n{line}" for line in SHELL),
    "%%writefile .env\nNAME=VALUE",
    "%%writefile settings.yaml\nNAME: VALUE",
    "%%writefile settings.py\nNAME = 'VALUE'",
    "NAME = 'VALUE",
]
ORDINARY = [
    'rows.sort(key="id")',
    'sort_key = "customer_id"',
    'CACHE_KEY = "3f9a1c0de4b7a1f2"',
    'TARGET_KEY = "churned"',
    'frame.to_hdf(path, key="MonthlyChargesTotal")',
    'client.get_object(Key="raw/2024/train.csv")',
    "ask(max_tokens=100, token=token, api_key=os.environ['OPENAI_API_KEY'])",
    'load(tokenizer="bert", pad_token="[PAD]", eos_token="</s>", token_pattern="[a-z]+")',
    'OpenAI(api_key="none"), OpenAI(api_key="EMPTY"), OpenAI(api_key="your-api-key"), OpenAI(api_key="")',
    'password = getpass("Your password: ")',
    'password_file = "secrets/db.txt"',
    'headers = {"Authorization": f"Bearer {token}"}',
    'dsn = f"host=db password={password}" + "password=%s" % password',
    'url = f"postgresql://{user}:{password}@db/shop"',
    'print(f"{ask(token=token)}", "Invalid token: try again", "a Bearer token is needed")',
    "from helpers import hf_download_with_many_retries",
    'author = "Ada"; passengers = "Pclass"; keyword = "spam"  # the key: a column',
    "%env TOKENIZERS_PARALLELISM=false",
    "%env API_TOKEN=$token",
    "!tool login --token $HF_TOKEN --key id && mkdir -p data",
    "%time model = load(name, token=token)",
]


def spelled(cell, rng):
    """Return a cell with a random name, secret and kind of quotes, and that secret."""
    secret = "x7" + "".join(rng.choices(string.ascii_letters + string.digits, k=rng.randint(20, 40))) + "3k"
    if '"' not in cell and rng.random() < 0.5:
        cell = cell.replace("'", '"')
    if rng.random() < 0.2:
        cell = cell.replace("\n", "\r\n")
    return cell.replace("NAME", rng.choice(NAMES)).replace("VALUE", secret), secret


@pytest.mark.parametrize("seed", range(either(2, 30)))
def test_no_spelling_shows_its_secret(seed):
    rng = random.Random(seed)
    shown = []
    for cell, secret in (spelled(cell, rng) for cell in CELLS):
        safe = masked_code(cell, keep_lines=True)
        if secret[2:10] in safe or secret[-8:] in safe:
            shown.append(cell)
        assert safe.count("\n") == cell.count("\n"), cell
    assert shown == []


@pytest.mark.parametrize("code", PYTHON)
def test_masked_python_still_parses_and_a_second_mask_changes_nothing(code):
    safe = masked_code(spelled(code, random.Random(0))[0], keep_lines=True)
    ast.parse(safe)
    assert masked_code(safe) == safe


def test_ordinary_code_stays_as_it_is():
    cells = [around.replace("CODE", code) for code in ORDINARY for around in AROUND]
    cells.append('df.head?\nprompt = \'Answer as {"token": "word"}\'')
    assert [masked_code(cell) for cell in cells] == cells


def test_only_the_secret_is_masked():
    cell = (
        '%matplotlib inline\n%env API_TOKEN=abc\nos.environ["KAGGLE_KEY"] = "abc"\ndsn = "host=db password=abc port=1"'
    )
    assert masked_code(cell) == cell.replace("abc", "<hidden>")


@pytest.mark.parametrize(
    "text",
    [
        "cannot connect to host=db password=SECRET",
        "401 for url: https://example.org/rows?api_key=SECRET",
        "bad headers {'Authorization': 'Bearer SECRET'}",
        "no route to postgresql://ada:SECRET@db/shop",
        "fails at `connect(password='SECRET')`",
    ],
)
def test_an_error_shows_no_secret(text):
    said, safe = text.replace("SECRET", "hunter2"), text.replace("SECRET", "<hidden>")
    assert [masked_text(said), str(SchemaError(said)), Refused(said).message] == [safe] * 3


@pytest.mark.parametrize(
    "text",
    [
        "give the right user and password: redis://user:password@host:6379",
        "Unexpected token: foo",
        "KeyError: 'password'",
        "connect(password=password)",
        "max_tokens=100000",
    ],
)
def test_an_error_without_a_secret_stays(text):
    assert masked_text(text) == text


def test_the_failure_of_a_node_has_no_secret_of_its_code_or_its_environment(monkeypatch):
    monkeypatch.setenv("KAGGLE_KEY", "invented1value")

    def connect(password):
        raise ValueError("invented1value is wrong", f"host=db password={password}")

    with pytest.raises(ValueError, match="is wrong") as raised:
        connect(password="invented2value")
    failure = failure_of(raised.value)
    assert 'connect(password="<hidden>")' in failure.trace
    assert "invented2" not in failure.trace
    assert "invented" not in f"{failure.message} {failure.attributes}"


def test_values_settings_and_variables_follow_the_same_rules():
    given = {"KAGGLE_KEY": "abcdefgh", "sort_key": "customer", "api_key": "not-needed"}
    assert masked("", given) == given | {"KAGGLE_KEY": "<hidden>"}
    assert secrets_among(given | {"PWD": "/home/ada"}) == ["abcdefgh"]
    text = "".join(f"{name}: {value}\n" for name, value in given.items())
    assert masked_settings(text) == text.replace("abcdefgh", "<hidden>")


@pytest.mark.parametrize(
    ("stored", "now", "is_same"),
    [
        ('ask(api_key="<hidden>")', "ask(api_key='none')", True),
        ("%env API_TOKEN=abc", "%env API_TOKEN=<hidden>", True),
        ('url = "postgresql<hidden>db/shop"', 'url = "<hidden>"', True),
        ('ask(api_key="<hidden>")', 'ask(api_key="<hidden>", model="large")', False),
    ],
)
def test_a_line_that_an_earlier_release_has_masked_is_recognized(stored, now, is_same):
    assert is_same_but_for_masks(stored, now) == is_same


@pytest.mark.parametrize(
    "code",
    [
        "!git clone https://Zq3invented7X@host/a.git",
        'headers = {"Authorization": "Token " + "Zq3invented7X"}',
        'login = dict([("password", "Zq3invented7X")])',
    ],
)
def test_a_secret_without_an_assignment_of_its_own_is_masked(code):
    assert "invented" not in masked_code(code)


def test_an_error_does_not_quote_the_secrets_in_the_variables_of_its_code():
    def connect(token="invented1value", user="marie-curie"):
        config = {"db": {"password": "invented2value"}}
        raise ValueError(f"{user} cannot log in with {token} or {config['db']['password']}")

    with pytest.raises(ValueError, match="log in") as raised:
        connect()
    failure = failure_of(raised.value)
    assert failure.message == "marie-curie cannot log in with <hidden> or <hidden>"
    assert "invented" not in str(failure.attributes)
