"""Laws of the merge of a study's change with the owner's edits. Each line of a program has a fate on either side."""

from __future__ import annotations

import ast

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from hexdag_lab import Refused
from hexdag_lab.judge.file_changes.pulling.region_merge import merge_module
from tests.depth import examples

KEEP, EDIT, DELETE, ADD = FATES = ("keep", "edit", "delete", "add a line below")
LAYOUTS = ("v{n} = f('{text}', {n})", 'v{n} = f(\n    "{text}",\n    {n},\n)', '\nv{n}=(f( u"{text}",{n} ))')
Fates = list[tuple[str, str, str]]  #: for each line: what the change does, what she does, and her layout

fates = st.lists(st.tuples(st.sampled_from(FATES), st.sampled_from(FATES), st.sampled_from(LAYOUTS)), min_size=1)


def program(lines: Fates, *, changed: bool, edited: bool) -> str:
    parts = ["start()"]
    for n, (change, edit, layout) in enumerate(lines):
        done = {"new": change if changed else KEEP, "own": edit if edited else KEEP}
        text = next((side for side, fate in done.items() if fate == EDIT), "old")
        if DELETE not in done.values():
            parts.append((layout if edited else LAYOUTS[0]).format(n=n, text=text))
        parts += [f"{side}{n} = {n}" for side, fate in done.items() if fate == ADD]
        parts.append(f"step{n}()")
    return "\n".join(parts) + "\n"


def statements(text: str) -> list[str]:
    return [ast.unparse(node).replace("u'", "'") for node in ast.parse(text).body]


def sides(lines: Fates) -> tuple[str, str, str]:
    old = program(lines, changed=False, edited=False)
    return old, program(lines, changed=True, edited=False), program(lines, changed=False, edited=True)


@examples(1500)
@given(fates, st.sampled_from(["\n", "\r\n"]))
def test_edits_of_different_lines_merge_once_and_can_be_undone(lines: Fates, ending: str) -> None:
    lines = [(change, ADD if {change, edit} <= {EDIT, DELETE} else edit, layout) for change, edit, layout in lines]
    old, new, mine = sides(lines)
    merged = merge_module("a.py", mine.replace("\n", ending), [old, new])
    wanted = statements(program(lines, changed=True, edited=True))
    assert sorted(statements(merged)) == sorted(wanted)
    for other in ("own", "new"):  # lines that both add at one place have no order
        assert [one for one in statements(merged) if not one.startswith(other)] == [
            one for one in wanted if not one.startswith(other)
        ]
    assert merged.count("\n") == merged.count(ending)
    assert merge_module("a.py", merged, [old, new]) == merged
    assert sorted(statements(merge_module("a.py", merged, [old, new, old]))) == sorted(statements(mine))


@examples(500)
@given(fates)
def test_edits_of_the_same_line_always_conflict(lines: Fates) -> None:
    lines = [*lines, (EDIT, EDIT, LAYOUTS[0])][::-1]
    old, new, mine = sides(lines)
    with pytest.raises(Refused):
        merge_module("a.py", mine, [old, new])


texts = st.lists(st.sampled_from(["a = 1\n", "a = 2\n", "b()\n", "c()\n", "# note\n", "import d\n", "\n"])).map("".join)


@examples(3000)
@given(texts, texts, texts)
@example("a = 1\nb()\na = 2\n", "a = 2\nb()\n", "a = 2\na = 1\n")
def test_even_among_equal_lines_none_that_she_has_added_is_lost(old: str, new: str, mine: str) -> None:
    try:
        merged = merge_module("a.py", mine, [old, new])
    except Refused:
        merged = mine
    for line in set(mine.splitlines()) - {""}:
        assert merged.count(line) >= mine.count(line) - old.count(line)
