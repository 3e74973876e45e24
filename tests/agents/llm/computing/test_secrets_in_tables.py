"""A table with a secret is refused by its column. An everyday word is no secret."""

import pandas as pd
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.data_text import describe_inputs
from hexdag_lab.lab.notebook.question_values import take_value
from hexdag_lab.serialization.data_values import CHUNK, SecretPlace, secret_place

LINK = "see https://shop.example/?token=a8f3k2l9x7m1q0w2"
WORDS = ["sunflower", "marmalade"] * 20
HARMLESS = [
    ("Credentials", ["M.D.", "RN", "MD, PhD", "PA-C", "MD/PhD", None] * 20),
    ("prior_authorization", ["approved", "denied", "not needed"]),  # as after grouping
    ("AUTHORIZATION", ["Approved", "PENDING"] * 20),
    ("authorization", ["Level 1", "Level 2", "N/A"] * 20),
    ("token", ["Bitcoin Cash", "Ethereum Classic"] * 20),
    ("has_password", ["yes", "no", "never asked"] * 20),
    ("PWD", ["Y", "N"] * 20),
    ("api_key", ["yes", "no"]),
    ("password", [True, False]),
    ("password_strength", ["weak", "strong"] * 20),
    ("wrong_passwords", [0, 3, 12]),
    ("product", ["sk-2024-winter-boots-black-42", "sk-Kids-Rain-Jacket-XL-2025"]),
    ("remark", ["I forgot my password: please help", "<hidden>", "https://shop.example/boots?page=2"]),
]
SECRET = [
    *((name, WORDS) for name in ("password", "Admin Password", "PWD", "passwords", "passcode", "Passwort")),
    *((name, WORDS) for name in ("api_key", "access_token", "client_secret", "db_credentials")),
    ("password", [123456, 111111]),
    ("password", [b"sunflower"]),
    ("password", [*["no"] * CHUNK, "sunflower"]),
    ("token", ["a8f3k2l9x7m1q0w2"] * 40),
    ("authorization", ["Bearer abcdefghijkl"] * 40),
    ("credentials", ["ada:sunflower", "admin/admin"] * 20),
    ("credentials", [f"sun{letter}flower" for letter in "abcdefghijklmnopqrstuvwxyz"]),
]


def records(columns):
    return pd.DataFrame(columns).to_dict("records")


@pytest.fixture(params=["pandas", "polars", "records", "index"])
def table_of(request):
    if request.param == "index":
        return lambda columns: pd.DataFrame({**columns, "units": 1}).set_index(list(columns))
    return records if request.param == "records" else pytest.importorskip(request.param).DataFrame


@pytest.mark.parametrize(("name", "cells"), HARMLESS)
def test_an_everyday_column_is_taken(table_of, name, cells):
    table = table_of({name: cells})
    assert take_value("staff", table).variable == "staff"


@pytest.mark.parametrize(("name", "cells"), SECRET)
def test_a_column_of_secrets_is_refused_by_its_name(table_of, name, cells):
    with pytest.raises(hx.Refused, match=f"the column '{name}'"):
        take_value("routers", table_of({name: cells}))


@pytest.mark.parametrize(
    "cell", [LINK, "sk-proj-" + "a1B2" * 10, "sk-my-secret-key-for-the-shop", "Invented7pass9word"]
)
def test_one_cell_is_found_far_down(table_of, cell, monkeypatch):
    monkeypatch.setenv("SHOP_API_KEY", "Invented7pass9word")
    assert secret_place(table_of({"remark": [*["fine"] * (CHUNK + 5), cell]})) == SecretPlace("remark", CHUNK + 5)


@pytest.mark.parametrize("cell", [{"password": "sunflower"}, [LINK], LINK.encode()])
def test_so_is_a_secret_inside_a_cell(cell):
    assert secret_place(pd.DataFrame({"settings": [*[None] * 50, cell]})) == SecretPlace("settings", 50)


def test_a_dict_of_columns_is_a_table():
    assert take_value("staff", {"credentials": ["M.D.", "RN"], "password": ["yes", "no"]}).variable == "staff"
    with pytest.raises(hx.Refused, match="the column 'remark', at position 1"):
        take_value("orders", {"units": [1, 2], "remark": ["fine", LINK]})


def test_a_lazy_table_is_refused_by_the_name_of_a_column(tmp_path):
    pl = pytest.importorskip("polars")
    pl.DataFrame({"credentials": ["M.D.", "RN"], "password": WORDS[:2]}).write_parquet(tmp_path / "staff.parquet")
    staff = pl.scan_parquet(tmp_path / "staff.parquet")
    assert take_value("staff", staff.drop("password")).variable == "staff"
    assert take_value("staff", staff.select(pl.len())).variable == "staff"
    with pytest.raises(hx.Refused, match="the column 'password'"):
        take_value("staff", staff)


def test_one_row_of_a_table_keeps_its_password():
    users = pd.DataFrame({"name": ["ada"], "password": ["sunflower"]})
    assert take_value("gaps", users.isna().sum()).variable == "gaps"
    with pytest.raises(hx.Refused, match="the column 'password'"):
        take_value("user", users.iloc[0])


def test_a_variable_of_xarray_is_searched():
    dataset = pytest.importorskip("xarray").Dataset({"remark": ("row", ["fine", LINK])})
    assert secret_place(dataset) == SecretPlace("remark", 1)


def test_a_product_code_is_not_masked():
    code = "sk-2024-winter-boots-black-42"
    assert f"has {code}" in describe_inputs({"products": pd.DataFrame({"product": [code]})})
