"""`hx.Lab(...)` on a store that is open here gives the lab that is open, and says what it does not take."""

from __future__ import annotations

import warnings

import pytest

import hexdag_lab as hx


@pytest.fixture
def lab_options(url):
    return {"store": url, "workers": 2}


@pytest.mark.parametrize("again", [
    {}, {"workers": 2}, {"pool": "inline", "workers": 2, "owner": "dana"}, {"owner": hx.HumanAgent("dana")},
    {"policy": "pair"}, {"catalog": hx.Catalog()}, {"leader": True}, {"workers": 3, "threads": 2}, {"grouping": False},
], ids=lambda again: ", ".join(again) or "nothing")  # fmt: skip
def test_what_it_has_or_can_take_needs_no_word(lab, url, again):
    with warnings.catch_warnings(action="error"):
        assert hx.Lab(store=url, **again) is lab


@pytest.mark.parametrize(("again", "said"), [
    ({"workers": 3, "standby": 2}, ": standby=2 is ignored; to change them, call lab.close() first"),
    ({"pool": "tcp://127.0.0.1:8786"}, "pool='tcp://127.0.0.1:8786' is ignored"),
    ({"standby": 1}, "standby=1 is ignored"),
    ({"blobs": "elsewhere"}, "blobs='elsewhere' is ignored"),
    ({"owner": "lea"}, "owner='lea' is ignored"),
    ({"regions": {"eu": "inline"}, "region": "eu"}, "regions={'eu': 'inline'}, region='eu' is ignored"),
], ids=str)  # fmt: skip
def test_what_it_does_not_take_is_named_where_it_is_written(lab, url, again, said):
    with pytest.warns(UserWarning, match="this lab is already open in this process") as warned:
        assert hx.Lab(store=url, **again) is lab
    assert [(said in str(each.message), each.filename) for each in warned] == [(True, __file__)]
