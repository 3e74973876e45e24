"""A column of passwords in a file or a database reaches no model, and the code still computes with its values."""

import gzip
import json
import re
import sqlite3
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import duckdb
import pandas as pd
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.data_text import value_text, without_secret_columns
from hexdag_lab.worker.databases.database import with_databases
from hexdag_lab.worker.sandbox import secret_columns
from hexdag_lab.worker.sandbox.given_files import GivenFiles
from hexdag_lab.worker.sandbox.secret_masks import WITHHELD, SecretMasks
from tests.agents.llm.computing.kit import add_analyst, python

from .kit import PATIENCE, computes, engine_for

PASSWORDS = ["sun", 'Plum \'Kettle\\ "é"', "sun", "pbkdf2$600000$" + 10 * "x7Kq92LmPz", "Marmalade-4"]
USERS = pd.DataFrame({"name": ["ada", "sunny", "cy", "di", "ed"], "password": PASSWORDS, "token": "USDC"})
PARTS = ("sun ", "Kettle", "x7Kq92", "Marmalade")


def in_sqlite(path):
    with closing(sqlite3.connect(path)) as connection:
        USERS.to_sql("all users", connection, index=False)
        return with_databases(connection)


def in_duckdb(path):
    with duckdb.connect(path) as connection:
        connection.from_df(USERS).create("users")


WRITERS = {
    "users.csv": lambda path: USERS.to_csv(path, index=False),
    "export.txt": lambda path: path.write_text("Users\n\n" + USERS.to_csv(sep=";"), encoding="cp1252"),
    "users.tsv.gz": lambda path: path.write_bytes(gzip.compress(USERS.to_csv(sep="\t").encode("utf-16"))),
    "users.jsonl": lambda path: USERS.to_json(path, orient="records", lines=True),
    "users.parquet": USERS.to_parquet,
    "users.xlsx": USERS.to_excel,
    "users.duckdb": in_duckdb,
    "users.db": in_sqlite,
}


def written(path):
    """Return the input for a new file with the users."""
    database = WRITERS[path.name](path)
    return database if isinstance(database, hx.Database) else path


def masks_for(source):
    """The lab's own readers run here without a sandbox."""

    def inspect(function, inputs):
        try:
            return SimpleNamespace(error="", value=getattr(secret_columns, function.__name__)(**inputs))
        except OSError as error:
            return SimpleNamespace(error=str(error))

    sources = {"users": [source]}
    return SecretMasks(SimpleNamespace(sources=sources, given_files=lambda: GivenFiles(sources, None), inspect=inspect))


@pytest.mark.parametrize("name", WRITERS)
def test_equal_passwords_get_equal_masks_however_they_are_printed(tmp_path, name):
    masks = masks_for(written(tmp_path / name))
    with pd.option_context("display.max_colwidth", 80, "display.width", 240, "display.max_columns", 40):
        texts = [str(USERS), str(USERS.to_numpy().tolist()), USERS.to_csv(), json.dumps([*PASSWORDS, "sunny USDC"])]
    for text in map(masks.hide, texts):
        labels = re.findall(r"<hidden>#\w+", text)
        assert [labels.index(label) for label in labels] == [0, 1, 0, 3, 4]
        assert not any(part in text for part in PARTS)
        assert all(word in text for word in ("sunny", "USDC"))


@pytest.mark.parametrize("name", ["users.csv", "users.db"])
def test_the_last_rows_of_a_long_column_are_masked_too(tmp_path, monkeypatch, name):
    monkeypatch.setattr(secret_columns, "MAX_CELLS", 2)
    masks = masks_for(written(tmp_path / name))
    assert re.fullmatch(r"ed (<hidden>#\w+) \['\1'\]", masks.hide("ed Marmalade-4 ['Marmalade-4']"))


@pytest.mark.server
@pytest.mark.slow
def test_the_passwords_on_a_server_are_masked(postgres, monkeypatch):
    monkeypatch.setattr(secret_columns, "MAX_CELLS", 1)
    name = postgres.new_database("""create table "Users" as values ('Plum-1'), ('Marmalade-4');
        alter table "Users" rename column1 to "Password" """)
    masks = masks_for(hx.Database(engine_for(postgres.url(name))))
    assert re.fullmatch(r"<hidden>#1 and <hidden>#\w+", masks.hide("Plum-1 and Marmalade-4"))


def test_an_output_is_withheld_if_its_secrets_cannot_be_read(tmp_path, monkeypatch):
    WRITERS["users.csv"](tmp_path / "users.csv")
    monkeypatch.setattr(secret_columns, "read_secrets", lambda **_: (tmp_path / "gone").read_text())
    assert masks_for(tmp_path).hide("ed Marmalade-4") == WITHHELD


@pytest.mark.parametrize("result", [USERS, {"first": [USERS.iloc[4:]]}, USERS.to_dict("records")])
def test_a_reviewer_gets_a_result_without_its_column_of_passwords(result):
    text = value_text(without_secret_columns(result))
    assert ("ed" in text, "USDC" in text, any(part in text for part in PARTS)) == (True, True, False)


@computes
@pytest.mark.parametrize(
    ("name", "read"), [("users.csv", "pd.read_csv(users)"), ("users.db", "users.query('select * from [all users]')")]
)
def test_no_try_shows_a_password_and_the_answer_has_the_true_ones(lab, serve, tmp_path, monkeypatch, name, read):
    monkeypatch.chdir(tmp_path)
    users = written(Path(name))
    tries = [f"print({read})", f"int({read}.password[4])", f"def answer(users):\n    return list({read}.password)"]
    model = add_analyst(lab, serve, *map(python, tries), "These are all.")
    run = lab.start(hx.Dag.of(hx.task("analyst", "Which are there?", name="answer")), inputs={"users": users})
    assert run.wait(PATIENCE)["answer"] == PASSWORDS
    prompt = model.asked[-1].prompt
    assert (prompt.count("hidden>#"), [part for part in PARTS if part in prompt]) == (11, [])
