"""A run whose task `answer` has been answered, for the tests of what happens afterwards."""

import re

import hexdag_lab as hx

from .kit import TOTAL, add_analyst, python, sales_of

WORDS = "Six units were sold."
LARGEST = "def answer(sales):\n    return int(sales['units'].max())\n"


def question(**options):
    return hx.task("analyst", "How many units were sold?", "Units sold", name="answer", **options).after("sales")


def answered(lab, serve, *later_answers, nodes=None, code=TOTAL, **start):
    """Return a run that has rested, and its analyst's server, which has had two requests."""
    server = add_analyst(lab, serve, python(code), WORDS, *later_answers)
    dag = hx.Dag.of(*nodes or [question()])
    run = lab.start(dag, inputs={} if "sales" in dag else {"sales": sales_of(1, 2, 3)}, **start)
    run.wait(120)
    return run, server


def explained(run, node="answer"):
    """Return a node's words, and the sentence in front of them that says that they are old."""
    words = run.explanation(node)
    if not words.startswith("These words were written for"):
        return words, ""
    notice, words = words.split("\n\n", 1)
    return words, notice


def follow(advice, lab):
    """Make the call that a message offers, as a user who pastes it."""
    [call] = re.findall(r"lab\.attach\([^)]*\)\.\w+\([^)]*\)", advice)
    eval(call, {"lab": lab})
