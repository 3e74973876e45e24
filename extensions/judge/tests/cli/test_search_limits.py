"""How long `improve` searches, and what it advises if a limit comes too late."""

import shlex
from dataclasses import replace

import pytest

from hexdag_lab.cli.commands.studies import limits_of
from hexdag_lab.cli.main import parser
from hexdag_lab.judge.cli.study_limits import advice_on_limits, is_short_search
from tests.core.machine.study_diary import StudyDiary


def options_of(text):
    options = parser().parse_args(["improve", "model.ipynb", *text.split()])
    if options.named:
        options.agents = [*(options.agents or ()), *options.named]
    return options


@pytest.mark.parametrize("text", ["", "--yes", "--with tuner", "--with features --with tuner"])
def test_who_waits_for_the_tuner_gets_a_short_search(text):
    assert is_short_search(options_of(text))


@pytest.mark.parametrize(
    "text", ["--detach", "--no-wait", "--with claude", "--with tuner --with codex", "--agents=", "--experiments 100"]
)
def test_a_night_keeps_its_long_limits(text):
    options = options_of(text)
    assert not is_short_search(options)
    assert limits_of(options) == (100, 8 * 3600)


def test_a_time_that_is_asked_for_holds():
    options = options_of("--seconds 3600")
    assert not is_short_search(options)
    experiments, seconds = limits_of(options)
    assert seconds == 3600
    assert experiments > 1_000_000, "the time alone ends the search"


def advice_for(text, *, is_open):
    terms = replace(StudyDiary(lambda params: 1.0).terms, id="model~s1", experiments=100, seconds=300)
    return advice_on_limits(options_of(text), terms, is_open=is_open)


@pytest.mark.parametrize(("text", "added"), [("--seconds 600", (0, 300)), ("--experiments 120 --seconds 40", (20, 0))])
def test_the_advised_extension_adds_what_is_missing(text, added):
    command = advice_for(text, is_open=True)[0].partition("hexdag-lab ")[2]
    options = parser().parse_args(shlex.split(command))
    assert (options.run, options.experiments, options.seconds) == ("model", *added)


def test_no_extension_is_advised_for_a_lower_limit_or_a_study_that_has_ended():
    assert advice_for("--seconds 40", is_open=True) == ["To end it now: hexdag-lab finish-study model"]
    [advice] = advice_for("--seconds 600", is_open=False)
    assert "--again" in advice
