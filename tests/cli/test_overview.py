"""`hexdag-lab`, `--help` and `--help --all`."""

import re

from hexdag_lab.cli.main import parser
from hexdag_lab.support.judge_registry import has_judge


def listed(text):
    return re.findall(r"(?m)^  ([a-z][a-z-]*)  ", text)


def test_the_help_leads_from_a_question_to_a_decision_and_ends_with_queues(shell):
    text = shell("--help")
    assert text == shell() == shell("-h")
    assert text.splitlines()[2].startswith("A team of agents works on your data")
    assert "%%ask" in text
    assert listed(text) == ["demo", "new", "result", "inbox", "vote", "serve", "run", "add", "cases"]
    assert "--help --all" in text


def test_the_help_fits_a_small_terminal(shell):
    assert len(shell("--help").splitlines()) < 25
    for text in (shell("--help"), shell("--help", "--all")):
        assert max(map(len, text.splitlines())) < 80


def test_with_all_it_lists_every_command_once(shell):
    text = shell("--help", "--all")
    assert text == shell("--all", "--help") == shell("--all")
    hidden = () if has_judge() else ("check", "history")
    assert sorted([*listed(text), *hidden]) == sorted(parser().summaries), "give each command a task in cli/overview.py"


def test_a_command_has_its_own_help(shell):
    assert shell("gc", "--help").startswith("usage: hexdag-lab gc [-h]")


def test_an_unknown_command_does_not_list_all_others(shell):
    text = shell("imporve", code=2)
    assert "'imporve', maybe you meant 'improve'?; `hexdag-lab --help --all` lists the commands" in text
    assert "standby" not in text
