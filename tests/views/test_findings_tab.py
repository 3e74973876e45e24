"""The server's side of the tab Findings: its rows, people's noes, its search, and what it sends."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model import result_search
from hexdag_lab.views.model.findings import all_groups, final_nodes
from hexdag_lab.views.session.findings_tab import PAGE, QUOTED
from hexdag_lab.views.session.workbench import Workbench
from tests.agents.conftest import serve as serve
from tests.agents.llm.computing import kit
from tests.runtime.kit import open_gate, until
from tests.views.assuming_run import assuming_run
from tests.views.protocol import only_declared_messages
from tests.views.screens import Screen
from tests.views.teams import catalogue, in_groups, team

KEY = "sk-" + "a1B2c3D4" * 4


class Tab(Screen):
    def ask_for(self, **query: Any) -> None:
        """Change what is open, and wait until the server has answered."""
        self.go(findings=query, pane="Findings")
        answered: list[bool] = []
        self.bench.updates.do(lambda: answered.append(True))
        until(lambda: answered)

    def lines(self) -> list[tuple[str, str, str]]:
        page, rows = self.parts["findings"], self.parts["findings_rows"]
        keys = list(page["final"])
        for group in page["groups"]:
            keys += [f"group {group['first']}"] * (group["size"] > 1) + group["nodes"]
        return [(rows[key]["title"], rows[key]["state"], rows[key]["text"]) for key in keys]

    def text_of(self, title: str) -> str:
        return next((text for name, _, text in self.lines() if name == title), "")

    def search(self, text: str) -> dict[str, str]:
        self.ask_for(search=text)
        until(lambda: self.parts["findings_search"]["is_done"])
        return {hit["node"]: "{}[{}]{}".format(*hit["snippet"]) for hit in self.parts["findings_search"]["hits"]}


@pytest.fixture
def lab_agents() -> list[hx.Agent]:
    return [*team(), hx.HumanAgent("dana")]


@pytest.fixture
def open_tab(lab: hx.Lab) -> Iterator[Any]:
    tabs: list[Tab] = []

    def open_one(run: hx.Run, viewer: str | None = "dana", of: hx.Lab = lab) -> Tab:
        tabs.append(Tab(of, viewer, only=run))
        tabs[-1].ask_for()
        return tabs[-1]

    with only_declared_messages():
        yield open_one
        for tab in tabs:
            tab.bench.stop()


def rested(lab: hx.Lab, dag: hx.Dag) -> hx.Run:
    run = lab.start(dag)
    with suppress(hx.RunFailed):
        run.wait(60)
    return run


def returning(lab: hx.Lab, value: Any, **options: Any) -> hx.Run:
    lab.add_agent(hx.Agent("clerk", does="Works", run=lambda inputs: value))
    return rested(lab, hx.Dag.of(hx.task("clerk", "Work", **options)))


def load() -> int:
    return 41


# -- rows


def test_the_final_answer_comes_whole_and_first_and_then_later_waves_by_agent(lab, open_tab):
    tab = open_tab(rested(lab, catalogue()))
    assert tab.lines() == [
        ("Report", "done", "All is well."),
        ("Letter", "done", "Dear dealers"),
        ("Review × 3", "done", ""),
        ("Glossary", "done", "A glossary"),
    ]
    assert [part["text"] for part in tab.parts["open_findings"]["report"]["result"]] == ["All is **well**."]
    assert (list(tab.parts["open_findings"]), tab.parts["final_results"]) == (["report"], [])


def test_a_folded_group_has_the_beginnings_of_its_first_results(lab, open_tab):
    found = open_tab(rested(lab, catalogue())).parts["findings_rows"]["group review_dutch"]["found"]
    assert found == [(language, f"A snap hook in {language}") for language in ("Dutch", "French", "German")]
    rows = open_tab(rested(lab, in_groups(40, 20, "fail no ink"))).parts["findings_rows"]
    names = [name for row in rows.values() for name, _ in row.get("found", ())]
    assert (len(names), names[0]) == (QUOTED, "21")


def test_like_tasks_of_two_waves_share_a_group_unless_one_builds_on_another(lab):
    fix = hx.task("referee", "Fix").after("edition_draft")
    editions = [hx.task("editor", f"Edition {name}").after("edition_draft") for name in ("Dutch", "French")]
    late = hx.task("editor", "Edition Polish").after("fix")
    run = rested(lab, hx.Dag.of(hx.task("editor", "Edition draft"), fix, *editions, late))
    groups = [group.nodes for group in all_groups(run.state)]
    assert groups == [("edition_dutch", "edition_french", "edition_polish"), ("fix",), ("edition_draft",)]


def test_a_final_answer_has_its_whole_question_as_its_title(lab, open_tab):
    question = "Which clinic should we fix first, and by how many minutes is it above the others?"
    assert open_tab(rested(lab, hx.Dag.of(hx.task("writer", question)))).lines()[0][0] == question


def test_many_last_nodes_are_a_sweep_and_no_answer():
    tasks = [hx.task("writer", f"Part {number}") for number in range(7)]
    assert (len(final_nodes(hx.Dag.of(*tasks[:6]))), final_nodes(hx.Dag.of(*tasks))) == (6, [])


def test_a_run_has_the_tab_once_it_has_tasks_and_a_queue_never(lab, open_tab):
    run = rested(lab, hx.Dag.of(load))
    tab = open_tab(run)
    assert (tab.parts["run"]["has_tasks"], tab.lines(), len(tab.parts["final_results"])) == (False, [], 1)
    run.propose(run.dag.add_node(hx.task("writer", "Explain it").after("load")))
    until(lambda: tab.parts["run"]["has_tasks"] and tab.lines() == [("Explain it", "done", "Explain it")])
    queue = lab.queue("desk", hx.Dag.of(hx.node(each="ticket", name="solve")(lambda ticket: ticket)))
    assert not open_tab(lab.open_run(queue.id)).parts["run"]["has_tasks"]


def test_a_task_shows_its_latest_step_or_what_it_waits_for(lab, open_tab, tmp_path):
    tab = open_tab(lab.start(catalogue(first=f"wait {tmp_path / 'gate'}")))
    until(lambda: "look_up" in tab.text_of("Glossary"))
    assert tab.text_of("Letter") == "Begins after Glossary"
    assert tab.text_of("Report") == "Begins after Letter, Review Dutch and 2 more"
    open_gate(tmp_path / "gate")
    until(lambda: tab.text_of("Glossary") == "rope")


def test_a_folded_group_names_its_failed_task(lab, open_tab):
    tab = open_tab(rested(lab, in_groups(20, 20, "fail no ink")))
    assert tab.lines()[1] == ("Check part × 20", "failed", "19 done · 1 failed · Check part 0: ValueError: no ink")


def test_an_open_task_stays_listed_beyond_the_page_and_in_a_long_group(lab, open_tab):
    tab = open_tab(rested(lab, in_groups(PAGE + 5, 1, "Last")))
    assert tab.parts["findings"]["more"] == 5
    tab.ask_for(open=["check_part_0", "gone"])
    assert (tab.lines()[-1][0], tab.parts["findings"]["more"]) == ("Check part 0", 4)
    tab.ask_for(pages=2)
    assert (tab.parts["findings"]["more"], list(tab.parts["open_findings"])) == (0, ["summary"])
    tab = open_tab(rested(lab, in_groups(40, 40, "First")))
    tab.ask_for(open=["check_part_39"])
    assert tab.parts["findings"]["groups"][0]["nodes"][-2:] == [f"check_part_{PAGE - 1}", "check_part_39"]


def test_a_past_moment_has_only_the_results_of_then(lab, open_tab, tmp_path):
    run = lab.start(catalogue(first=f"wait {tmp_path / 'gate'}"))
    tab = open_tab(run)
    until(lambda: "look_up" in tab.text_of("Glossary"))
    moment = run.state.at
    open_gate(tmp_path / "gate")
    run.wait(30)
    in_results = tab.search("snap hook")
    assert sorted(in_results.values()) == [f"A [snap hook] in {name}" for name in ("Dutch", "French", "German")]
    tab.go(past=moment)
    in_tasks = {node: f"Task: {text}" for node, text in in_results.items()}
    assert (tab.search("snap hook"), tab.lines()[-1][1]) == (in_tasks, "working")
    tab.go(past=None)
    assert tab.search("snap hook") == in_results


def test_a_fork_and_a_viewer_without_rights_have_the_same_findings(lab, open_tab):
    run = rested(lab, catalogue())
    fork = run.fork()
    fork.wait(30)
    assert open_tab(fork).lines() == open_tab(run, None).lines() == open_tab(run).lines()


# -- decisions


def decide(lab: hx.Lab, choice: str, reason: str, **options: Any) -> hx.Run:
    run = lab.start(hx.Dag.of(hx.task("editor", "publish the prices", "Edition", **options)))
    run.proposal(until(lambda: run.state.open)[0]).vote("dana", choice, reason)
    with suppress(hx.RunFailed):
        run.wait(30)
    return run


def test_a_persons_no_is_in_sight_with_its_reason_and_a_yes_is_folded(lab, open_tab):
    [no] = open_tab(decide(lab, "reject", f"Old prices, {KEY}")).parts["findings_decisions"]["listed"]
    words = [no[key] for key in ("by", "verb", "tool", "subject", "reason")]
    assert words == ["dana", "rejected", "publish", "Edition", "Old prices, <hidden>"]
    tab = open_tab(decide(lab, "approve", "Fine"))
    assert tab.parts["findings_decisions"] == {"total": 1, "noes": 0, "listed": []}
    tab.ask_for(decisions=10)
    assert [yes["reason"] for yes in tab.parts["findings_decisions"]["listed"]] == ["Fine"]


def test_the_reason_for_a_no_is_hidden_with_its_task(lab, open_tab):
    [no] = open_tab(decide(lab, "reject", "Ann earns less", preview=False)).parts["findings_decisions"]["listed"]
    assert (no["verb"], no["reason"]) == ("rejected", "")


def which_day() -> str:
    return hx.context().question("Which day?", options=["Monday", "Friday"])


def test_a_persons_answer_to_a_question_is_among_the_decisions(lab, open_tab):
    run = lab.start(hx.Dag.of(which_day, hx.task("writer", "Plan").after("which_day")))
    tab = open_tab(run)
    tab.ask_for(decisions=10)
    run.wait_for_inbox(30)[0].answer("dana", "Friday")
    [answer] = until(lambda: tab.parts["findings_decisions"]["listed"])
    words = [answer[key] for key in ("by", "verb", "subject", "reason")]
    assert words == ["dana", "answered", "“Which day?” in which_day", "Friday"]


# -- search


def first_match(value: Any, text: str) -> str | None:
    snippets = result_search.search_value(value, result_search.fold(result_search.as_line(text)))
    return next(("{}[{}]{}".format(*snippet) for snippet in snippets if snippet), None)


@pytest.mark.parametrize(
    ("value", "text", "snippet"),
    [
        ("A **snap**\nhook.", "SNAP  hook", "A [snap hook]."),
        ("Große Straße 5", "STRASSE", "Große [Straße] 5"),
        ("ΟΔΟΣ", "οδος", "[ΟΔΟΣ]"),
        ("İzmir, ISPARTA", "ısparta", "İzmir, [ISPARTA]"),
        ("cafe\u0301 noir", "CAFÉ", "[cafe\u0301] noir"),
        ("新しいｶﾗﾋﾞﾅです", "カラビナ", "新しい[ｶﾗﾋﾞﾅ]です"),
        ("a (b+) c", "(b+)", "a [(b+)] c"),
        ({"rows": [{"city": "Kraków", "units": 4120}]}, "4120", "units: [4120]"),
        ([{"units": units} for units in range(300)], "299", "row 300 · units: [299]"),
        ({"Kraków": 3}, "KRAKÓW", "[Kraków]"),
        ({"password": "swordfish"}, "fish", None),
        (f"Use {KEY} for it", "a1B2", None),
        (["curl", "-u", "ada:swordfish"], "sword", None),
    ],
)
def test_a_text_is_found_in_any_case_and_script_but_never_in_a_secret(value, text, snippet):
    assert first_match(value, text) == snippet


@pytest.mark.parametrize("edge", [result_search.PIECE + margin for margin in (-8000, -4000, 0, 4000, 8000)])
def test_the_edge_of_a_piece_loses_no_word_and_shows_no_secret(edge):
    before, after = ("ab " * edge)[: edge - 11] + " ", " cd" * 30_000
    assert "[the snap hook here]" in first_match(f"{before}the snap hook here{after}", "the snap hook here")
    assert [first_match(before + KEY + after, part) for part in (KEY[:7], KEY[-7:])] == [None, None]


def test_a_word_is_found_beyond_the_preview_of_a_text(lab, open_tab):
    [snippet] = open_tab(returning(lab, "Some words. " * 100_000 + "A Kiwi!")).search("kiwi").values()
    assert snippet.endswith("Some words. A [Kiwi]!")
    assert len(snippet) < 80


@pytest.mark.slow
def test_a_word_is_found_in_any_cell_and_label_of_a_table_but_not_in_its_secret_column(lab, open_tab):
    import pandas as pd

    table = pd.DataFrame({"fruit": ["plum"] * 20_000 + ["kiwi"], "password": "swordfish"})
    tab = open_tab(returning(lab, {"stock": table.rename(index={15_000: "Oslo"})}))
    found = [tab.search(text) for text in ("kiwi", "oslo", "swordfish")]
    assert found == [{"work": "row 20,001 · fruit: [kiwi]"}, {"work": "row 15,001 · stock: [Oslo]"}, {}]


def test_titles_and_errors_are_searched_too(lab, open_tab):
    tab = open_tab(rested(lab, catalogue(report="fail no column 'price'")))
    assert (tab.search("letter"), tab.search("no column")) == (
        {"letter": "[Letter]"},
        {"report": "ValueError: [no column] 'price'"},
    )
    assert [hit["state"] for hit in tab.parts["findings_search"]["hits"]] == ["failed"]


class Witness:
    """Leaves a file when it is unpickled."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def __setstate__(self, state: dict[str, Path]) -> None:
        self.path = state["path"]
        self.path.touch()

    def __repr__(self) -> str:
        return "a kiwi"


def test_a_users_object_is_never_unpickled_and_the_search_says_how_far_it_got(lab, open_tab, tmp_path):
    lab.add_agent(hx.Agent("clerk", does="Works", run=lambda inputs: Witness(Path(inputs["task"]))))
    run = rested(lab, hx.Dag.of(hx.task("clerk", str(tmp_path / "seen"), "Work")))
    (tmp_path / "seen").unlink(missing_ok=True)
    tab = open_tab(run)
    assert (tab.search("kiwi"), tab.search("plum")) == ({"work": "a [kiwi]"}, {})
    assert (tab.parts["findings_search"]["partly"], (tmp_path / "seen").exists()) == (1, False)


def test_the_search_loads_no_pickle_of_proposed_text(lab, open_tab):
    source = "import pandas as pd\ndef run():\n    return pd.DataFrame({'fruit': ['plum'] * 99 + ['kiwi']})"
    table = hx.python_source.node("table", {"source": source})
    tab = open_tab(rested(lab, hx.Dag.of(table, hx.task("writer", "Done", "Work"))))
    assert (list(tab.search("plum")), tab.search("kiwi")) == (["table"], {})
    assert tab.parts["findings_search"]["partly"] == 1


@pytest.mark.parametrize("is_follower", [False, True])
def test_a_hidden_result_is_neither_shown_nor_found_nor_counted(open_tab, tmp_path, is_follower):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab("inline", store, owner="dana") as leader, hx.Lab("inline", store, leader=False) as follower:
        leader.add_agent(hx.Agent("clerk", does="Works", run=lambda inputs: "Ann earns 9000"))
        tasks = [
            hx.task("clerk", "Hidden", preview=False),
            hx.task("clerk", "Shortened", preview=lambda text: text[:9]),
        ]
        run = rested(leader, hx.Dag.of(*tasks))
        tab = open_tab(follower.open_run(run.id), of=follower) if is_follower else open_tab(run, of=leader)
        assert tab.search("earns") == {"shortened": "Ann [earns]"}
        assert (tab.search("900"), tab.parts["findings_search"]["results"]) == ({}, 1)
        tab.ask_for(open=["hidden", "shortened"])
        assert "earns 9000" not in json.dumps(tab.parts)


def test_a_search_follows_the_run_and_pages_its_hits(lab, open_tab, tmp_path):
    tab = open_tab(lab.start(in_groups(20, 20, f"wait {tmp_path / 'gate'}")))
    assert tab.search("rope") == {}
    open_gate(tmp_path / "gate")
    until(lambda: tab.parts["findings_search"]["found"] == 1 and tab.parts["findings_search"]["results"] == 21)
    assert (len(tab.search("sound")), tab.parts["findings_search"]["found"]) == (PAGE, 20)


def computes(test: Any) -> Any:
    for mark in (*kit.COMPUTES, pytest.mark.slow):
        test = mark(test)
    return test


@computes
def test_the_words_and_the_table_of_an_answer_are_searched(lab, open_tab, serve):
    code = "def answer(sales):\n    return sales\n"
    kit.add_analyst(lab, serve, kit.python(code), "The south sells most.")
    run = lab.start(hx.Dag.of(hx.task("analyst", "Who sells?", name="answer")), {"sales": kit.sales_of(*range(5000))})
    run.wait(60)
    tab = open_tab(run)
    assert (tab.search("SELLS MOST"), tab.search("4321")) == (
        {"answer": "The south [sells most]."},
        {"answer": "row 4,322 · units: [4321]"},
    )


@computes
def test_an_answer_below_a_hidden_node_is_not_searched(lab, open_tab, serve):
    kit.add_analyst(lab, serve, kit.python("def answer(load):\n    return load\n"), "It is 41.")
    run = lab.start(hx.Dag.of(hx.node(preview=False)(load), hx.task("analyst", "What?", name="answer").after("load")))
    run.wait(60)
    tab = open_tab(run)
    assert (run.result("answer"), tab.search("41"), tab.parts["findings_search"]["results"]) == (41, {}, 0)
    assert "It is 41" not in json.dumps(tab.parts)


# -- bytes


@pytest.mark.slow
@pytest.mark.parametrize("size", [1, 10, 50, None], ids=["a chain", "groups of 10", "groups of 50", "one group"])
def test_ten_times_the_tasks_need_at_most_twice_the_bytes(lab, size):
    def measure(count: int) -> int:
        bench = Workbench(lab, None, lambda message: None, only=rested(lab, in_groups(count, size or count, "First")))
        try:
            return len(json.dumps(until(lambda: bench.first()["messages"])))
        finally:
            bench.stop()

    assert measure(500) <= 2 * measure(50)


def test_only_the_row_that_has_changed_is_sent_again(lab, open_tab, tmp_path):
    tab = open_tab(lab.start(in_groups(5, 1, f"wait {tmp_path / 'gate'}")))
    until(lambda: "look_up" in tab.text_of("Check part 4"))
    sent = []
    take = tab.bench._to_page
    tab.bench._to_page = lambda message: (sent.append(message.get("parts", {})), take(message))
    open_gate(tmp_path / "gate")
    until(lambda: tab.lines()[0][1] == "done")
    assert {key for parts in sent for key in parts.get("findings_rows", ())} == {"check_part_4", "summary"}
    assert not any("findings" in parts or "pane" in parts for parts in sent)


def test_the_text_of_a_task_is_searched_after_its_result_and_a_stale_hit_is_marked(lab, open_tab):
    lab.add_agent(hx.Agent("clerk", does="Works", run=lambda inputs: "Ann owes 41"))
    task = hx.task("clerk", "Who owes us for unpaid invoices?", title="Debts").after("load")
    run = rested(lab, hx.Dag.of(load, task))
    tab = open_tab(run)
    assert tab.search("unpaid") == {"debts": "Task: Who owes us for [unpaid] invoices?"}
    assert tab.search("owes") == {"debts": "Ann [owes] 41"}
    assert tab.parts["findings_search"]["hits"][0]["mark"] == ""
    run.reload(hx.node(lambda: 7, name="load"))
    until(lambda: tab.parts["findings_search"]["hits"] and tab.parts["findings_search"]["hits"][0]["mark"] == "stale")


@computes
def test_assumptions_are_searched_and_old_words_are_never_shown_as_the_result(lab, open_tab, serve):
    run, _ = assuming_run(lab, serve)
    tab = open_tab(run)
    assert tab.search("a gap a zero") == {"total": "Assumption: Is [a gap a zero]? zero"}
    assert tab.search("dropped") == {"total": "Not assumed: [dropped]"}
    assert tab.search("We sold")["total"].startswith("[We sold] 174")
    run.decide("north", "does not count")
    until(lambda: tab.search("We sold").get("total", "").startswith("Old words: [We sold] 174"), 60)
