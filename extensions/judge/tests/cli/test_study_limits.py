"""How long `improve FILE` searches, and how it shows what is left."""

from types import SimpleNamespace

import pytest

from hexdag_lab.judge.cli.improve_file import _mention_earlier_change


@pytest.mark.parametrize(("by", "is_told"), [("dana", True), ("tuner", False)])
def test_she_learns_why_the_last_change_has_her_name(capsys, by, is_told):
    study = SimpleNamespace(experiments=[SimpleNamespace(id="e1", by=by)])
    _mention_earlier_change(study, "dana")
    assert ("e1 is the change that the last study proposed" in capsys.readouterr().out) == is_told
