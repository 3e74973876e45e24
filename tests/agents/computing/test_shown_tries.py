"""Screens show a try as code with its output, and say which prompts are the lab's own."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.steps import latest_step, tries_of

from .kit import COMPUTES, TOTAL, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]
LOOK = "print('<untrusted> rows')\nsales.plot()\nlen(sales) * 111"


def start(lab, **options):
    task = hx.task("analyst", "How many units?", name="answer", **options)
    return lab.start(hx.Dag.of(task), inputs={"sales": sales_of(4000, 321)})


def test_a_try_has_its_code_prints_value_error_plots_and_time(lab, serve):
    add_analyst(lab, serve, python(LOOK), python("print('so far')\nsales['unit']"), python(TOTAL), "Many.")
    run = start(lab)
    run.wait(120)

    look, failure, function = tries_of(run.view, "answer")

    assert (look["title"], look["code"], look["output"]) == ("Try 1", LOOK, "<untrusted> rows\n222")
    assert [plot[:22] for plot in look["plots"]] == ["data:image/png;base64,"]
    assert (failure["output"], failure["error"].splitlines()[-1]) == ("so far", "KeyError: 'unit'")
    assert (function["number"], function["output"], function["value"], function["error"]) == (3, "", "4321", "")
    assert [step["about"].split(",")[0] for step in (look, failure)] == ["ran in the sandbox", "failed in the sandbox"]
    assert latest_step(run.view, "answer") == {"doing": "", "step": function}


def test_a_hidden_try_shows_neither_its_code_nor_its_output(lab, serve):
    add_analyst(lab, serve, python(TOTAL), "Many.")
    run = start(lab, preview=False)
    run.wait(120)

    step = latest_step(run.view, "answer")["step"]

    assert (step["title"], step["about"]) == ("Try 1", "its text is not shown")
    assert not any(word in json.dumps(step) for word in ("4321", "units"))
