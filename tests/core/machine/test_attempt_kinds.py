"""The kind of an attempt is stored in its fence and its node, and one module knows how."""

import ast
import re
from itertools import pairwise
from pathlib import Path

import pytest

import hexdag_lab
from hexdag_lab.core.machine.attempt_rules import RULES
from hexdag_lab.core.runs import attempt_kind
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.attempt_kind import AttemptKind, fence_for_test, fence_for_trial
from hexdag_lab.core.runs.model_calls import CallSource

FENCE = re.compile(r"[\w.]*fence")
LIMIT = re.compile(r"0|-.*|.*_FENCE")
WALKER = re.compile(r"(\w+\.)*WALKER|'\(cases\)'")


@pytest.mark.parametrize(
    ("node", "fence", "kind"),
    [
        ("solve", 1, AttemptKind.NODE),
        ("(cases)", 1, AttemptKind.WALKER),
        ("solve", -1, AttemptKind.TRIAL),
        ("solve", -(2**60) + 1, AttemptKind.TRIAL),
        ("solve", -(2**60), AttemptKind.TEST_NODE),
        ("(cases)", -(2**60), AttemptKind.TEST_WALKER),
    ],
)
def test_the_stored_fence_and_node_say_the_kind(node, fence, kind):
    assert Task("run", node, fence, 1, 1, 1, "code", {}, ()).kind is kind


def test_fences_are_given_as_in_older_journals():
    assert fence_for_trial(seq=7, place=2) == -700_002
    assert fence_for_test(first_fence=3, seq=7) == -(2**60) - 10


def test_the_call_of_a_walker_names_its_stage_and_is_still_a_walkers():
    assert CallSource("solve", 1, is_walker=True).kind is AttemptKind.WALKER


def test_each_kind_has_rules():
    assert set(RULES) == set(AttemptKind)


def decodes_a_kind(left, right):
    if any(FENCE.fullmatch(one) and LIMIT.fullmatch(other) for one, other in [(left, right), (right, left)]):
        return True
    return any(WALKER.fullmatch(side) and "AttemptKind" not in side for side in (left, right))


def decoding_lines(source):
    comparisons = [node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Compare)]
    for node in comparisons:
        operands = map(ast.unparse, [node.left, *node.comparators])
        if any(decodes_a_kind(left, right) for left, right in pairwise(operands)):
            yield node.lineno


@pytest.mark.parametrize(
    ("source", "is_found"),
    [
        ("task.fence > 0", True),
        ("0 <= source.fence <= rec.fence", True),
        ("fence <= -(2**60)", True),
        ("fence <= FIRST_TEST_FENCE", True),
        ("job.node != WALKER", True),
        ('node == "(cases)"', True),
        ("rec.fence == m.fence", False),
        ("task.kind is AttemptKind.WALKER", False),
    ],
)
def test_the_search_finds_comparisons_that_decode_a_kind(source, is_found):
    assert any(decoding_lines(source)) is is_found


def test_no_other_module_decodes_a_kind():
    # Parsing the whole package would take many seconds.
    suspect = re.compile(r"fence *(<|>|[=!]=)|(<|>|[<>=!]=) *[\w.]*fence|WALKER|['\"]\(cases\)")
    found = []
    for path in (path for folder in hexdag_lab.__path__ for path in Path(folder).rglob("*.py")):
        source = path.read_text("utf-8")
        if path != Path(attempt_kind.__file__) and suspect.search(source):
            found += [f"{path}:{line}" for line in decoding_lines(source)]
    assert not found, "ask `AttemptKind` instead"
