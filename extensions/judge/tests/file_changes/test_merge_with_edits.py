"""The change of a studied file merges with what the owner has edited since. Only edits of the same line conflict."""

import json

import pytest

from hexdag_lab import Refused
from hexdag_lab.judge.file_changes.pulling.changed_cells import merged_cells
from hexdag_lab.judge.file_changes.pulling.region_merge import (
    carry_over,
    merge_blocks,
    merge_cells,
    merge_module,
    with_user_edits,
)
from hexdag_lab.lab.pull.documents import document_of
from tests.notebook_files import notebook_text

FIT = "model = Ridge(alpha=9, solver='svd')\nmodel.fit(X, y)\n"
TUNED = FIT.replace("9", "1")
CALL = "model = Forest(\n    trees=10,\n    depth=2,\n)\n"
FUNCTION = "def f(df):\n  df = df.copy()\n  return df\n"
OTHER = "def g(df):\n  print(df)\n  return 1\n"

MERGES = {
    "a comment above": (FIT, TUNED, f"# mine\n{FIT}", f"# mine\n{TUNED}"),
    "the next line": (FIT, TUNED, FIT.replace("X, y", "X, z"), TUNED.replace("X, y", "X, z")),
    "a line in between": ("a = 1\nb = 2\n", "a = 3\nb = 4\n", "a = 1\nshow()\nb = 2\n", "a = 3\nshow()\nb = 4\n"),
    "a formatter on the changed line": (
        FIT,
        TUNED,
        'model = Ridge(\n    alpha=9,\n    solver="svd",\n)\n\nmodel.fit(X, y)\n',
        TUNED.replace("\nmodel.fit", "\n\nmodel.fit"),
    ),
    "another indentation": (
        FUNCTION,
        FUNCTION.replace("  return", "  if df.empty:\n    fail()\n  return"),
        FUNCTION.replace("  ", "    "),
        "def f(df):\n    df = df.copy()\n    if df.empty:\n      fail()\n    return df\n",
    ),
    "statements on lines of their own": (
        "a = 1; b = 2\nif a: c = 3\n",
        "a = 1; b = 5\nif a: c = 4\n",
        "a = 1\nb = 2\nif a:\n    c = 3\n",
        "a = 1\nb = 5\nif a:\n    c = 4\n",
    ),
    "another argument": (
        CALL,
        CALL.replace("10", "99"),
        CALL.replace("2", "5"),
        CALL.replace("10", "99").replace("2", "5"),
    ),
    "a moved function": (
        FUNCTION + OTHER,
        FUNCTION.replace("copy", "dropna") + OTHER,
        OTHER + FUNCTION,
        OTHER + FUNCTION.replace("copy", "dropna"),
    ),
    "the same import": (FIT, f"import b\n{TUNED}", f"import a\nimport b\n{FIT}", f"import a\nimport b\n{TUNED}"),
    "the end of her block": (
        "if a:\n  b()\n",
        "if a:\n  b()\nc = 1\n",
        "if a:\n  b()\nelse:\n  d()\n",
        "if a:\n  b()\nelse:\n  d()\nc = 1\n",
    ),
    "a magic": (FIT, TUNED, f"%%time\n!echo it's (\n{FIT}", f"%%time\n!echo it's (\n{TUNED}"),
    "a half-typed line": (FIT, TUNED, f"print(\n{FIT}", f"print(\n{TUNED}"),
    "a new block": ("a()\nb = 1\n", "with c:\n    a()\nb = 1\n", "a()\nb = 2\n", "with c:\n    a()\nb = 2\n"),
    "swapped lines": ("a = 1\nb = 2\n", "b = 2\na = 1\n", "a = 1\nb = 2\nc = 3\n", "b = 2\na = 1\nc = 3\n"),
}


@pytest.mark.parametrize(("old", "new", "mine", "merged"), MERGES.values(), ids=MERGES)
def test_her_edit_and_the_change_are_both_kept_and_a_second_pull_changes_nothing(old, new, mine, merged):
    assert merge_module("a.py", mine, [old, new]) == merged
    assert merge_module("a.py", merged, [old, new]) == merged


CONFLICTS = {
    "the same line": (FIT, TUNED, FIT.replace("svd", "sag")),
    "a comment on it": (FIT, TUNED, FIT.replace("')", "')  # mine")),
    "she has deleted it": (FIT, TUNED, "model.fit(X, y)\n"),
    "she has rewritten it": (FIT, TUNED, "load()\nmodel.fit(X, y)\n"),
    "the change deletes it": (FIT, "model.fit(X, y)\n", FIT.replace("9", "8")),
    "an added line after the pull": (FIT, f"{FIT}z = 1\n", f"{FIT}z = 2\n"),
    "one argument twice": (CALL, CALL.replace("(\n", "(\n    seed=1,\n"), CALL.replace(")", "    seed=2,\n)")),
    "her line in a new block": ("a()\nb()\n", "if c:\n    a()\n    b()\n", "a()\nz = 1\nb()\n"),
    "spaces in a string": ("a = 'x y'\n", "a = 'z'\n", "a = 'x  y'\n"),
}


@pytest.mark.parametrize(("old", "new", "mine"), CONFLICTS.values(), ids=CONFLICTS)
def test_edits_of_the_same_line_conflict(old, new, mine):
    with pytest.raises(Refused) as refused:
        merge_module("a.py", mine, [old, new])
    assert refused.value.rule == "pull-conflict"


def test_undo_takes_only_the_change_back():
    assert merge_module("a.py", f"{TUNED}# mine\n", [FIT, TUNED, FIT]) == f"{FIT}# mine\n"


def test_an_edited_cell_is_found_after_it_has_moved_and_keeps_the_other_bytes():
    cells = ["load()", "model.fit(X, y)", "# Notes", f"check()\n{FIT}"]
    data, _ = merged_cells(document_of("a.ipynb", notebook_text(cells).encode()), {2: [FIT, TUNED]})
    wanted = json.loads(notebook_text([*cells[:3], f"check()\n{TUNED}"]))
    wanted["cells"][3] |= {"outputs": [], "execution_count": None}
    assert data.decode() == json.dumps(wanted, indent=1) + "\n"


def test_of_two_edited_copies_of_a_cell_neither_is_guessed():
    with pytest.raises(Refused):
        merge_cells("a.ipynb", {1: f"{FIT}a()", 2: f"{FIT}b()"}, {3: [FIT, TUNED]})


@pytest.mark.parametrize("ending", ["\n", "\r\n"])
def test_a_block_of_a_script_is_merged_and_no_other_byte_changes(ending):
    def script(block):
        return f"import a\n\n# mine\n{block}\nprint(1)".replace("\n", ending).replace("model.fit", "b()\nmodel.fit")

    assert merge_blocks("a.py", script(FIT), {2: [FIT, TUNED]}) == script(TUNED)


def test_a_second_pull_does_not_delete_the_twin_of_a_deleted_line():
    with pytest.raises(Refused):
        merge_blocks("a.py", "# mine\na = 1\nscore()\nclean()\n", {1: ["a = 1\nclean()\n", "a = 1\n"]})


def test_a_change_is_carried_over_to_the_next_study_unless_it_was_pulled():
    changed = {4: (FIT, TUNED), "m.py": (CALL, CALL.replace("10", "99"))}
    cells, files, _ = carry_over(changed, {1: "load()\n", 6: f"# mine\n{FIT}"}, {"m.py": CALL + OTHER})
    assert (cells, files) == ({6: f"# mine\n{TUNED}"}, {"m.py": CALL.replace("10", "99") + OTHER})
    assert carry_over(changed, cells, files) == ({}, {}, [])
    assert carry_over(changed, {4: FIT.replace("9", "8")}, {}).conflicts == [4, "m.py"]


@pytest.mark.parametrize("present", [FIT, TUNED])
def test_an_open_cell_with_her_edit_can_be_updated_and_undone(present):
    assert with_user_edits(FIT, TUNED, ["load()", f"{present}# mine"]) == (f"{FIT}# mine", f"{TUNED}# mine")
    assert with_user_edits(FIT, TUNED, [FIT.replace("9", "8")]) == (FIT, TUNED)
