"""Stores name functions and classes by their module, and digests contain those names."""

import pickle
from importlib import import_module
from importlib.util import find_spec

import pytest

from hexdag_lab.core.base.moved_modules import MOVED, released_name


def test_every_former_name_leads_to_a_module():
    assert [old for old, new in MOVED.items() if find_spec(f"hexdag_lab.{new}") is None] == []
    assert [old for old in MOVED if find_spec(f"hexdag_lab.{old}") is None] == []


@pytest.mark.parametrize(
    ("today", "first"),
    [
        ("plain_files.running.replay.program", "plain_files.replaying.program"),
        ("plain_files.study.graph", "plain_files.graph"),
        ("plain_files.probes.later_rows", "plain_files.probes.later_rows"),
        ("core.studies.terms", "core.votes.study"),
        ("built_in_agents.tuner.agent", "tuner.agent"),
        ("file_changes.history.settings", "lab.history.settings"),
    ],
)
def test_a_digest_has_the_first_name_of_a_module_however_often_it_has_moved(today, first):
    assert released_name(f"hexdag_lab.{today}") == f"hexdag_lab.{first}"


@pytest.mark.parametrize(
    ("stored", "name", "today"),
    [
        ("plain_files.replaying.program", "FileProgram", "plain_files.running.replay.program"),
        ("plain_files.step5_experiments.program", "FileProgram", "plain_files.running.replay.program"),
        ("plain_files.source", "CellStatement", "plain_files.source.cells"),  # the name is a package now
        ("plain_files.running", "NestedImprove", "plain_files.running.execution.running"),
        ("core.votes.study", "StudyNote", "core.evidence.study_note"),
        ("built_in_agents", "default_agents", "built_in_agents.listing"),
        ("lab.history.code", "FileCode", "file_changes.history.code"),
        ("lab.histories", "open_history", "file_changes.histories"),
        ("lab.tidying.tidy", "tidy", "file_changes.tidying.tidy"),
    ],
)
def test_a_pickle_with_a_former_name_gives_todays_object(stored, name, today):
    pickled = f"chexdag_lab.{stored}\n{name}\n.".encode()
    assert pickle.loads(pickled) is getattr(import_module(f"hexdag_lab.{today}"), name)
