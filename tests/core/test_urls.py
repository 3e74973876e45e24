"""A URL is shown without its password, however malformed it is."""

from __future__ import annotations

import traceback

import pytest
from hypothesis import given
from hypothesis import strategies as st

from hexdag_lab.core.base.urls import hide_passwords, without_password, without_secrets
from hexdag_lab.runtime.stores import store_of, where

FORMS = [
    *(f"{scheme}://{rest}" for scheme in ("redis", "etcd", "consul", "Redis", "postgres", "sqlite") for rest in (
        ":{}@db", "user:{}@db:1/0?lab=a", "db?password={}", "db:1/0?lab=a&token={}", ":{}@",
    )),
    "redis:/:{}@db", "redis//:{}@db", " redis://:{}@db", ":{}@db:6379", "user:{}@db",
]  # fmt: skip


@pytest.mark.parametrize(
    ("url", "shown"),
    [
        ("redis://:pw@db", "redis://db"),
        ("rediss://user:p@w@[::1]:6380/2?lab=a@b", "rediss://[::1]:6380/2?lab=a@b"),
        ("etcd://user:pw@a:2379,b:2379", "etcd://a:2379,b:2379"),
        ("consul://db:8500?token=pw", "consul://db:8500…"),
        ("redis://:p/w@db", "redis://db…"),
        ("redis://user:pw", "redis://…"),
        ("sqlite:////home/a@b/lab.db", "sqlite:////home/a@b/lab.db"),
        ("redis://db:6379,password=pw", "redis://db:6379…"),
        ("lab.db", "lab.db"),
    ],
)
def test_a_url_keeps_its_host_and_its_lab(url, shown):
    assert without_password(url) == shown


@given(st.sampled_from(FORMS), st.text("/?#@:[]&=,;% \"'\\℀", max_size=3))
def test_no_half_of_a_password_is_in_an_error_or_a_name(form, middle):
    url = form.format(f"Left{middle}Right")
    try:
        said = f"{store_of(url)!r} {where(url)}"
    except ValueError as error:
        said = "".join(traceback.format_exception(error))
    said += without_password(url)
    assert "Left" not in said
    assert "Right" not in said or form.endswith("@")  # without a host, the half after an "@" is one


def test_only_the_passwords_of_a_text_are_hidden():
    text = 'see https://example.org/a/b?c=d, "redis://:p w@db/0" and etcd://u:pw@db.'
    assert hide_passwords(text) == 'see https://example.org/a/b?c=d, "redis://***@db/0" and etcd://***@db.'


def test_the_place_of_blobs_keeps_its_path_and_loses_its_password_and_query() -> None:
    url = "sftp://dana:p@ss/1@files/blobs?sig=abc"
    assert without_secrets(f"cannot write {url}/x", url) == "cannot write sftp://dana:***@files/blobs?***/x"
