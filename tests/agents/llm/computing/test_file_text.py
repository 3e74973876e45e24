"""How files are described for a model."""

import gzip
from pathlib import Path

import pytest

from hexdag_lab.agents.prompts.data_text import describe_inputs
from hexdag_lab.worker.files.given import contents_of
from hexdag_lab.worker.sandbox.file_text import GivenFile, describe_files

ROOM = 7600
EXPORT = 'Umsätze 2026;;\r\n;;\r\nKunde;Betrag;Notiz\r\nZoë;1,5;"a;b"\r\n'


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def described(files=None):
    for name, content in (files or {}).items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_bytes(content if isinstance(content, bytes) else content.encode())
    paths = [Path(path).relative_to(Path.cwd()) for path, _ in contents_of(str(Path.cwd()), ()).files]
    text = describe_files([GivenFile(str(path), str(path), path.stat().st_size) for path in paths], ROOM)
    assert len(text) <= ROOM
    return text


@pytest.mark.parametrize(
    ("encoding", "note"), [("utf-8", ""), ("utf-8-sig", " (UTF-8 with a byte order mark)"), ("utf-16", " (UTF-16)")]
)
def test_the_first_lines_are_as_a_spreadsheet_has_saved_them(encoding, note):
    text = described({"März 26.csv": EXPORT.encode(encoding)})
    assert text.splitlines()[1:] == [f"'März 26.csv'{note} begins:", *EXPORT.splitlines()]


def test_an_older_encoding_is_named_and_not_guessed():
    assert "(not UTF-8) begins:\nUms\\xe4tze" in described({"a.csv": EXPORT.encode("cp1252")})


@pytest.mark.parametrize(
    "content",
    [
        "name,password,city\nada,swordfish,Paris\n",
        "Users;;\n\nname;Password;city\nada;swordfish;Paris\n",
        "name\tapi_key\tcity\nada\tswordfish\tParis\n".encode("utf-16"),
        'note,password,city\n"a,\nb",swordfish,Paris\n',
        "name, password, city\nada, swordfish, Paris\n",
        "name password city\nada swordfish Paris\n",
        "password,city,,,\nswordfish,Paris,1,2,3\n",
        "password\nswordfish\n",
    ],
)
def test_a_column_of_secrets_is_masked(content):
    data = content if isinstance(content, bytes) else content.encode()
    text = described({"users.csv": data, "users.txt": data, "users.csv.gz": gzip.compress(data)})
    assert ("swordfish" in text, text.count("<hidden>")) == (False, 3)
    assert ("Paris" in text) == (content != "password\nswordfish\n")


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("staff.csv", "name,credentials,has_password\nada,RN,yes\nbob,RN,no"),
        ("tickets.csv", "id,topic\n1,reset password\n2,refund"),
        ("README.md", "How to reset a password\nThe key: customer_id, in each file.\nToken: the coin that was paid."),
        ("trades.json", '[{"token": "USDC", "key": "north"}]'),
    ],
)
def test_ordinary_words_are_neither_closed_nor_masked(name, content):
    assert content in described({name: content})


def test_a_damaged_or_untidy_file_hides_no_other():
    import pandas as pd

    sales = pd.DataFrame({"units": [1, 2], "password": ["swordfish", "hunter2"]})
    for month in range(2, 6):
        sales.to_parquet(f"part{month}.parquet")
        sales.to_excel(f"book{month}.xlsx", sheet_name="Sales", index=False)
    tidy = {f"sales_{month}.csv": "units\n1\n" for month in range(1, 13)}
    text = described({**tidy, "sales_7.csv": "July\nunits\n", "part1.parquet": "?", "book1.xlsx": b"PK\3\4"})

    assert "'sales_*.csv', 12 files" in text
    assert "'sales_1.csv' begins:\nunits\n1\n'sales_7.csv' begins:\nJuly" in text
    assert "'part2.parquet' has 2 rows: 'units' int64" in text
    assert "'Sales' begins:\nunits,password\n1,<hidden>" in text
    assert text.count("cannot be read") == 2


def test_a_page_of_definitions_is_whole_among_many_wide_files():
    definitions = ("MRR is the sum over active subscriptions.\n" * 100)[:4000]
    header = ",".join(f"column_{number}" for number in range(200))
    tables = {f"{first}{second}/{first}.csv": f"{first}{header}\n" * 9 for first in "abcdefg" for second in "abcd"}
    assert definitions in described({**tables, "terms.md": definitions})
    assert definitions in describe_inputs({"definitions": definitions})


@pytest.mark.parametrize("name_of", ["day_{}.csv".format, lambda number: f"{number * 7919**3:x}.csv"])
def test_the_description_hardly_grows_with_the_files(name_of):
    few, many = (described({name_of(number): "units\n1\n" for number in range(count)}) for count in (100, 400))
    assert len(many) <= 1.2 * len(few)
