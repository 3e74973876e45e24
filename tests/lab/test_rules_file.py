"""The file with the team's rules: how it is read, and that a line changes nothing else in it."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from hypothesis import given
from hypothesis import strategies as st

import hexdag_lab as hx
from hexdag_lab.core.dag.rules import changed_lines, decided_line, decided_lines, note_line, prose_of, with_line
from hexdag_lab.lab.rules_file import read_file, write_line

KEY = "refunds", "Are refunds subtracted?"
IGNORED, SUBTRACTED = decided_line(*KEY, "ignored"), decided_line(*KEY, "subtracted")
OTHER_QUESTION = decided_line("refunds", "Are refunds taxed?", "yes")


@pytest.mark.parametrize(
    ("before", "line", "after"),
    [
        (None, IGNORED, f"{IGNORED}\n"),
        ("# Rules", IGNORED, f"# Rules\n{IGNORED}\n"),
        ("\ufeff# Rules\r\n", IGNORED, f"\ufeff# Rules\r\n{IGNORED}\r\n"),
        (f"\ufeff{SUBTRACTED}\r\nNet.\n", IGNORED, f"\ufeff{IGNORED}\r\nNet.\n"),
        (f"{SUBTRACTED}\n{OTHER_QUESTION}\n{SUBTRACTED}", IGNORED, f"{IGNORED}\n{OTHER_QUESTION}\n{IGNORED}"),
        (f" * {KEY[1]}  `refunds='x'` (Dana)\n", IGNORED, f" * {KEY[1]}  `refunds='ignored'` (Dana)\n"),
        ("Net.\r\n", note_line("Fiscal\nquarters"), "Net.\r\n- Fiscal\r\nquarters\r\n"),
        ("*  Fiscal quarters\n", note_line("- Fiscal quarters"), "*  Fiscal quarters\n"),
        ("- Net\n- quarters\n", note_line("quarters\nNet"), "- Net\n- quarters\n- quarters\nNet\n"),
    ],
)
def test_a_line_is_added_or_replaced_and_no_other_byte_changes(tmp_path, before, line, after):
    path = tmp_path / "HEXDAG.md"
    if before is not None:
        path.write_bytes(before.encode())
    write_line(path, line)
    assert (path.read_bytes(), list(tmp_path.iterdir())) == (after.encode(), [path])


@given(st.text())
def test_any_text_is_kept_whole_and_then_has_the_decision(text):
    once = with_line(text, IGNORED)
    assert (once.startswith(text), decided_lines(once)[KEY], with_line(once, IGNORED)) == (True, "ignored", once)
    assert with_line(once, SUBTRACTED) == with_line(text, SUBTRACTED)


def test_writers_at_once_lose_no_line(tmp_path):
    path = tmp_path / "HEXDAG.md"
    lines = [decided_line(f"doubt_{number}", "Which?", "this") for number in range(60)]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(write_line, [path] * len(lines), lines))
    assert sorted(path.read_text().splitlines()) == sorted(lines)


@pytest.mark.parametrize(
    ("old", "new", "changes"),
    [
        ("Revenue is\nnet.", "\n Revenue  is net.\r\n", []),
        (f"Net.\n{SUBTRACTED}", f"{IGNORED}\nNet.", []),
        ("Net.\nIn euros.", "Gross.\nIn euros.", ["- Net.", "+ Gross."]),
        ("Net.", "Net.\n- Its own note", []),
        ("", '- Use `paid = "yes"` only', ['+ - Use `paid = "yes"` only']),
    ],
)
def test_which_prose_has_changed(old, new, changes):
    assert changed_lines(prose_of(old), prose_of(new, ["Its own  note"])) == changes


def test_a_file_from_windows_reads_like_any_other(tmp_path):
    (tmp_path / "rules.md").write_bytes(f"\ufeff{IGNORED}\r\n{IGNORED}\r\n".encode())
    assert read_file(tmp_path / "rules.md", "").text == f"{IGNORED}\n{IGNORED}\n"


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (b"x" * 20_001, "20,000"),
        (f"{IGNORED}\n{SUBTRACTED}".encode(), "two lines for refunds"),
        ("Net".encode("utf-16"), "UTF-8"),
    ],
    ids=["long", "two lines", "encoding"],
)
def test_a_bad_file_is_refused_but_disturbs_no_run_without_an_analyst(tmp_path, data, problem):
    path = tmp_path / "rules.md"
    path.write_bytes(data)
    with pytest.raises(hx.Refused, match=problem):
        read_file(path, "")
    with hx.Lab(pool="inline", store="memory://", rules=path) as lab:
        assert lab.start(hx.Dag.of()).rules == ""


@pytest.mark.parametrize(("options", "text"), [({}, "Ours."), ({"rules": "other.md"}, "Other."), ({"rules": None}, "")])
def test_the_file_is_found_where_the_lab_was_opened(tmp_path, monkeypatch, options, text):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "HEXDAG.md").write_text("Ours.")
    (tmp_path / "other.md").write_text("Other.")
    with hx.Lab(pool="inline", store="memory://", **options) as lab:
        monkeypatch.chdir(tmp_path.parent)
        assert lab.start(hx.Dag.of()).rules == text


@pytest.mark.parametrize("rules", [True, "", ["a.md"]])
def test_rules_must_be_a_path(rules):
    with pytest.raises(TypeError, match="rules must be"):
        hx.Lab(pool="inline", store="memory://", rules=rules)
