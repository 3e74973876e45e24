"""The file with the team's rules: how it is read, and that a line changes nothing else in it."""

import random
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

import hexdag_lab as hx
from hexdag_lab.core.dag.rules import (
    MAX_RULES,
    changed_lines,
    decided_line,
    decided_lines,
    note_line,
    prose_of,
    with_line,
)
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve_rules import RULE_EVOLVERS
from hexdag_lab.core.machine.state import Rulebook, RunState
from hexdag_lab.lab.rules_file import read_file, write_line
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from tests.agents.llm.computing.kit import COMPUTES

KEY = "refunds", "Are refunds subtracted?"
IGNORED, SUBTRACTED = decided_line(*KEY, "ignored"), decided_line(*KEY, "subtracted")
OTHER_QUESTION = decided_line("refunds", "Are refunds taxed?", "yes")
CONFLICT = f"Net.\r\n<<<<<<< HEAD\r\n{SUBTRACTED}\r\n=======\r\nGross.\r\n>>>>>>> main\r\n"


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
        ("Net.\r", IGNORED, f"Net.\r{IGNORED}\r"),
        (f"1. {KEY[1]}\n   `refunds = “x”`", IGNORED, f"1. {KEY[1]}\n   `refunds = “ignored”`"),
        (f"{KEY[1]} `refunds = x`", IGNORED, f'{KEY[1]} `refunds = "ignored"`'),
        (f"<!-- {SUBTRACTED} -->\n", IGNORED, f"<!-- {SUBTRACTED} -->\n{IGNORED}\n"),
        ("<!--\n- Net\n-->\n", note_line("Net"), "<!--\n- Net\n-->\n- Net\n"),
        ("````sql\nselect 1", IGNORED, f"````sql\nselect 1\n````\n{IGNORED}\n"),
        ("<!-- Later\n", IGNORED, f"<!-- Later\n-->\n{IGNORED}\n"),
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


BULLETS = ["- ", "* ", "+ ", "1. ", "12) ", "a.\t", "•\t", "\u2013 ", "\uf0b7\t", "o\t", "- [x] ", "> - ", "    - ", ""]
QUOTES = ['""', "''", "“”", "„“", "«»", "\u2018\u2019", '“"']
ENCODINGS = [("", "utf-8"), ("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"), ("\ufeff", "utf-16-be")]
DECISIONS = {
    KEY: "ignored",
    ("customer", 'What\'s a "customer" - a buyer?'): "has paid once",
    ("zone", "Zählt die Zeit in köln?"): "it's local",
}
OTHER_TEXTS = [
    "# Rules",
    "Rules\n=======",
    "Our year begins in February.",
    '- Count rows with `status = "paid"` only',
    'We mean rows with `status = "paid"`',
    '- Is it paid? `status == "paid"`',
    f"<!--\n{SUBTRACTED}\n\n-->",
    f"- <!-- {SUBTRACTED[2:]} -->",
    f"Once <!-- we asked:\n  {SUBTRACTED[2:]}\n  --> and no more.",
    f"```\n{SUBTRACTED}\n```",
    f"- As in:\n  ~~~markdown\n  {SUBTRACTED}\n  ~~~",
    f"- ~~{SUBTRACTED[2:]}~~",
    "Write `<!--` to begin a comment.",
]


def as_saved(draw, name, question, option):
    """Return a decided line as some editor may leave it."""
    bullet, quotes = draw.choice(BULLETS), draw.choice(QUOTES)
    if not quotes.isascii():
        typography = str.maketrans("'\"-", "\u2019”\u2013")
        question, option = question.translate(typography), option.translate(typography)
    question = draw.choice(["{}", "**{}**", "*{}*"]).format(question)
    first, *words = f"{question} `{name} = {quotes[0]}{option}{quotes[1]}`".split(" ")
    for word in words:
        may_wrap = word not in ("-", "\u2013") and (bullet or not word[0].isupper())  # else Markdown begins anew
        first += draw.choice([" ", " ", "\xa0", "\n     " if may_wrap else " "]) + word
    return bullet + first + draw.choice(["", " ", " (Dana)", " <!-- since May -->"])


@pytest.mark.parametrize("seed", range(8))
def test_a_file_in_any_form_decides_like_a_clean_one_and_a_new_decision_changes_only_its_option(tmp_path, seed):
    draw, path = random.Random(seed), tmp_path / "HEXDAG.md"
    for _ in range(25):
        parts = [as_saved(draw, *key, option) for key, option in DECISIONS.items()]
        parts += [f"\n{text}\n" for text in draw.sample(OTHER_TEXTS, 3)]
        draw.shuffle(parts)
        (mark, encoding), line_end = draw.choice(ENCODINGS), draw.choice(["\n", "\r\n", "\r"])
        text = mark + "\n".join([*parts, ""]).replace("\n", line_end)
        path.write_bytes(text.encode(encoding))
        assert decided_lines(read_file(path, "").text, DECISIONS) == DECISIONS, text

        write_line(path, decided_line(*KEY, "kept"))
        write_line(path, OTHER_QUESTION)
        assert path.read_bytes().decode(encoding) == text.replace("ignored", "kept") + OTHER_QUESTION + line_end


@pytest.mark.parametrize(
    "text",
    [
        f"Team rules\n{IGNORED[2:]}",
        f"- Revenue is net.\n{IGNORED[2:]}",
        f'{KEY[1]}\n\n`refunds = "ignored"`',
        f"•\t{KEY[1]} refunds = “ignored”",
        f"- {KEY[1]} `refunds = ignored`",
        f"Net.\v{IGNORED}\u2028Gross.",
        f"<details>\n<!-- {SUBTRACTED} -->\n{IGNORED}\n</details>",
    ],
)
def test_a_line_decides_among_other_text_and_without_its_markup(text):
    assert decided_lines(text) == {KEY: "ignored"}


@pytest.mark.parametrize(
    ("data", "problem"),
    [(b"x" * (MAX_RULES - len(IGNORED)), "would have over"), (CONFLICT.encode(), "line 2"), (b"\x80", "line 1")],
    ids=["full", "conflict", "encoding"],
)
def test_no_line_is_written_into_a_file_that_could_not_be_read_then(tmp_path, data, problem):
    (path := tmp_path / "HEXDAG.md").write_bytes(data)
    with pytest.raises(hx.Refused, match=problem):
        write_line(path, IGNORED)
    assert path.read_bytes() == data


def test_a_line_that_release_0_12_has_written_folds_as_it_did_then():
    text = f"<!--\n{SUBTRACTED}\n-->\n1. {SUBTRACTED[2:]}\n"
    state = RunState(rulebook=Rulebook(text))
    state = RULE_EVOLVERS[ev.RuleWritten](state, ev.RuleWritten(4, 0.0, "p1", IGNORED, "ada"))
    assert state.rulebook.text == f"<!--\n{IGNORED}\n-->\n1. {SUBTRACTED[2:]}\n"


class TestInALab:
    pytestmark = [*COMPUTES, pytest.mark.slow]  # noqa: RUF012 (pytest takes no tuple)
    CODE = """from typing import Annotated, Literal
def answer(x, refunds: Annotated[Literal["subtracted", "ignored"], "What's a refund?"] = "subtracted"):
    return refunds"""

    @pytest.fixture
    def first_result(self, tmp_path, monkeypatch):
        """Answer a question in the folder `old`, whose file has a line from Word."""
        (tmp_path / "old").mkdir()
        monkeypatch.chdir(tmp_path / "old")
        Path("HEXDAG.md").write_text("•\t**What\u2019s a refund?** `refunds = “ignored”`\n", "utf-16")
        script = in_turn(ToolCall("run_python", {"code": self.CODE}), "That is it.")
        with ScriptedEndpoint(script) as model, hx.Lab(pool="inline", store="sqlite:///.hexdag/lab.db") as lab:
            lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=model.url, python=True))
            return lab.start(goal="Which?", inputs={"x": 1}, run_id="march").wait(300)["answer"]

    def test_a_copied_project_writes_into_its_own_file(self, first_result, tmp_path, monkeypatch):
        original = Path("HEXDAG.md").read_text("utf-16")
        monkeypatch.chdir(shutil.copytree(tmp_path / "old", tmp_path / "new"))
        with hx.Lab(pool="inline", store="sqlite:///.hexdag/lab.db") as lab:
            run = lab.attach("march")
            run.decide("refunds", "subtracted").wait(300)
            assert (first_result, run.wait(300)["answer"]) == ("ignored", "subtracted")
            assert run.rules == Path("HEXDAG.md").read_text("utf-16") == original.replace("ignored", "subtracted")
        assert (tmp_path / "old/HEXDAG.md").read_text("utf-16") == original

    def test_a_line_that_does_not_fit_is_written_once_there_is_room(self, first_result):
        Path("HEXDAG.md").write_text("x" * MAX_RULES)
        with hx.Lab(pool="inline", store="sqlite:///.hexdag/lab.db") as lab:
            with pytest.warns(UserWarning, match="would have over 20,000 characters, so it lacks"):
                lab.attach("march").decide("refunds", "subtracted").wait(300)
            Path("HEXDAG.md").write_text("")
            lab.attach("march")
        assert list(decided_lines(Path("HEXDAG.md").read_text()).values()) == ["subtracted"]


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


@pytest.mark.parametrize("text", ["Net.\n", "Net: ਕੁੱਲ", "કુલ", "合计以上"])
def test_a_file_in_utf_16_may_end_with_any_letters(tmp_path, text):
    path = tmp_path / "rules.md"
    path.write_bytes(text.encode("utf-16"))
    assert read_file(path, "").text == text


def test_a_file_from_windows_reads_like_any_other(tmp_path):
    (tmp_path / "rules.md").write_bytes(f"\ufeff{IGNORED}\r\n{IGNORED}\r\n".encode())
    assert read_file(tmp_path / "rules.md", "").text == f"{IGNORED}\n{IGNORED}\n"


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (b"x" * 20_001, "20,000"),
        (
            f"{IGNORED}\n{SUBTRACTED}".encode(),
            "two lines for refunds, with 'ignored' in line 1 and 'subtracted' in line 2",
        ),
        (f"{IGNORED}\r• **{KEY[1]}** `refunds = “x”`".encode(), "'x' in line 2"),
        ("Net.\rIn €.".encode("cp1252"), "line 2: byte 0x80 is not UTF-8"),
        (b"Net.\r\n" + "In euros.\r\n".encode("utf-16-le"), "line 2: it has NUL"),
        ("Net.\r\n".encode("utf-16") + b"In euros.\n", "line 2: it is not in UTF-16"),
        ("Net.\r\n".encode("utf-16") + "In €.\r\n".encode(), "line 2: it is not in UTF-16"),
        ("Net.".encode("utf-16-le"), "line 1: it has NUL"),
        ("Net.".encode("utf-32"), "line 1: it has NUL"),
        (CONFLICT.encode(), "line 2: a merge has left a conflict"),
    ],
    ids=[
        "long",
        "two lines",
        "two forms",
        "cp1252",
        "appended UTF-16",
        "even UTF-8",
        "odd UTF-8",
        "no mark",
        "UTF-32",
        "conflict",
    ],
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
