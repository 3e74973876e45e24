"""What a question's cell gets from its kernel: in a browser, under nbclient and nbval, and in a terminal."""

import json
import subprocess
import sys

import pytest

from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall
from hexdag_lab.views.model.messages import ToPage
from tests.agents.llm.computing.kit import COMPUTES, python
from tests.views.protocol import is_declared

from .kernels import Kernel
from .question_kit import ASK_HALF, ASK_TOTAL, DATA, TOTAL, WORDS, Models

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.timeout(300)]
COUNT_THREADS = """import threading
print(sum(thread.name in ("hexdag-view", "hexdag-observer") for thread in threading.enumerate()))"""


class Page(Kernel):
    """Also keeps the latest picture, and the size of each widget's first message."""

    def __init__(self, folder, **options):
        self.picture, self.widget_sizes = {}, []
        super().__init__(folder, notebook="sales.ipynb", **options)

    def _heard(self, message):
        content = message["content"]
        if "hexdag-question" in str(content.get("data", {}).get("text/html")):
            self.picture = content["data"]
        elif message["msg_type"] == "comm_open":
            self.widget_sizes.append(len(json.dumps(content)))
        elif message["msg_type"] == "comm_msg" and "content" in content["data"]:
            assert is_declared(content["data"]["content"], ToPage)
        super()._heard(message)

    def question(self, **expected):
        """Wait until the newest question's cell, or its finding, has these values."""

        def found():
            cell = self.page("question_cell") or {}
            facts = {**cell.get("finding", {}), **cell}
            return all(facts.get(key) == value for key, value in expected.items()) and facts

        return self.until(found, str(expected))

    def press(self, **message):
        self._send(next(reversed(self.pages)), {"t": "do", "n": 1, **message})


@pytest.fixture
def models():
    with Models() as made:
        yield made


@pytest.fixture
def page(tmp_path):
    made = Page(tmp_path)
    yield made
    made.close()


def test_the_cell_has_the_latest_try_then_the_proposal_and_then_the_answer(page, models):
    gate = models.gate()
    models.answers["total"][:0] = [python("sales.shape"), python("print(len(sales))"), gate]
    models.may_vote.clear()
    for cell in (models.first_cell(), DATA, ASK_TOTAL):
        page.run(cell)
    at_work = page.question(doing="is reading the output of try 2")
    assert (at_work["step"]["code"], at_work["step"]["output"].strip()) == ("print(len(sales))", "2")
    assert "tries" not in page.page("question_cell")
    page.press(t="question", ask="tries")
    assert len(page.until(lambda: page.page("question_cell").get("tries"))) == 2

    page.start("import time; time.sleep(600)")  # all the rest happens beside a running cell
    gate.set()
    proposed = page.question(state="proposed", waits="The answer waits for reviewer")
    assert (proposed["words"], proposed["step"], page.page("decisions")) == (WORDS, None, [])
    models.may_vote.set()
    assert "reviewer" in page.question(state="done")["byline"]
    page.until(lambda: "read by" in page.picture["text/html"])
    for kind in ("text/plain", "text/html"):
        assert all(part in page.picture[kind] for part in (WORDS, "345", "def total(sales):"))


def test_a_cell_at_rest_has_no_thread_and_no_script_of_its_own(page, models):
    for cell in (models.first_cell(), DATA, ASK_TOTAL):
        page.run(cell)
    page.question(state="done")
    threads = int(page.run(COUNT_THREADS).text)
    for number in range(4):
        models.answers["total"] = [python(TOTAL.replace("total", f"sum{number}")), WORDS]
        page.run(ASK_TOTAL.replace("total", f"sum{number}"))
        page.question(node=f"sum{number}", state="done")
    page.until(lambda: int(page.run(COUNT_THREADS).text) <= threads)
    assert sum(size > 5_000 for size in page.widget_sizes) == 1


def test_new_data_marks_the_words_and_broken_code_offers_a_repair(page, models):
    for cell in (models.first_cell(), DATA, ASK_TOTAL, "total.result()", "sales['units'] *= 2", ASK_TOTAL):
        page.run(cell)
    page.until(lambda: "690" in page.picture["text/plain"] and "earlier data" in page.picture["text/plain"])

    models.answers["total"] = [python(TOTAL.replace("units", "pieces")), "Repaired."]
    page.run("sales = sales.rename(columns={'units': 'pieces'})")
    page.run(ASK_TOTAL)
    failed = page.question(state="failed")
    assert "units" in failed["error"]
    page.press(act="send_note", node="total", text=failed["repair"])
    page.question(state="done", words="Repaired.", stale_words=None)


def test_a_question_whose_model_has_failed_can_be_asked_again(page, models):
    models.answers["total"] = [Misbehaviour(status=401)]
    for cell in (models.first_cell(), DATA, ASK_TOTAL):
        page.run(cell)
    page.question(state="failed", repair="")
    models.answers["total"] = [python(TOTAL), WORDS]
    page.press(act="retry", node="total")
    page.question(state="done", words=WORDS)


def test_the_cell_says_what_it_waits_for_and_when_its_question_is_gone(page, models):
    models.answers["total"].insert(0, gate := models.gate())
    for cell in (models.first_cell(), DATA, ASK_TOTAL, ASK_HALF):
        page.run(cell)
    assert page.question(node="half", state="waiting")["waits"] == "waits for “How many units were sold?”"
    gate.set()
    page.question(node="half", state="done")
    page.run("removal = lab.live().remove('half')")
    assert "not in the run" in page.until(lambda: page.page("notice"))
    assert page.page("question_cell") is None
    page.run(ASK_HALF)
    page.question(node="half")


def test_a_call_of_a_tool_is_decided_in_the_cell(page, models):
    tool = '@hx.tool(approve=True)\ndef publish(text: str) -> str:\n    "Publish a text."\n    return "published"'
    models.answers["total"].insert(0, ToolCall("publish", {"text": "hello"}))
    for cell in (f"import hexdag_lab as hx\n{tool}", models.first_cell(analyst="tools=[publish]"), DATA, ASK_TOTAL):
        page.run(cell)
    (card,) = page.until(page.waiting)
    page.press(act="vote_all", proposals=[[card["id"], card["seen"]]])
    page.question(state="done")


def test_a_budget_is_raised_in_the_cell(page, models):
    first_cell = models.first_cell(lab='models=hx.Models(prices={"": (10, 10)})')
    for cell in (first_cell, DATA, "run = lab.live(budget=hx.Budget(cost=0.001))", ASK_TOTAL):
        page.run(cell)
    (card,) = page.until(page.waiting)
    assert "budget" in page.until(lambda: page.page("question_cell")["waits"])
    page.vote("approve")
    page.until(lambda: card["id"] not in [other["id"] for other in page.page("decisions")])
    page.until(lambda: models.analyst.asked)


def test_an_answer_that_only_the_owner_may_see_has_its_card(page, models):
    node = f"{DATA}\n@hx.node(preview=False)\ndef secret():\n    return sales"
    models.answers["total"][0] = python(TOTAL.replace("sales", "secret"))
    for cell in (models.first_cell(), "run = lab.live()", node, ASK_TOTAL.replace("sales", "secret")):
        page.run(cell)
    page.question(state="proposed", waits="The answer waits for you")
    page.vote("approve")
    page.question(state="done")
    page.until(lambda: "By " in page.picture["text/html"])
    assert not any(text in str([page.pages, page.picture]) for text in (WORDS, "'345'", ">345<"))


def test_the_answer_stays_if_the_lab_is_closed_at_once(page, models):
    for cell in (models.first_cell(), DATA, ASK_TOTAL, "total.result()\nlab.close()"):
        page.run(cell)
    page.until(lambda: all(part in page.picture["text/html"] for part in ("read by", "345")))
    page.question(state="done")


def test_an_executed_notebook_has_the_answer_of_its_last_cell_and_nbval_agrees(tmp_path, models):
    import nbformat
    from nbclient import NotebookClient

    cells = [nbformat.v4.new_code_cell(text) for text in (models.first_cell('store="memory://"'), DATA, ASK_TOTAL)]
    notebook = nbformat.v4.new_notebook(cells=cells)
    NotebookClient(notebook, resources={"metadata": {"path": tmp_path}}).execute()
    (output,) = notebook.cells[-1].outputs
    assert all(part in output.data["text/plain"] for part in (WORDS, "345", "def total(sales):"))
    assert "widgets" not in notebook.metadata

    nbformat.write(notebook, tmp_path / "sales.ipynb")
    models.answers["total"] = [python("sales.shape"), python(TOTAL), WORDS]
    command = [sys.executable, "-m", "pytest", "--nbval", "--nbval-current-env", "sales.ipynb"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


def test_an_executed_cell_has_the_answer_for_data_that_came_while_its_code_was_running(tmp_path, models):
    import nbformat
    from nbclient import NotebookClient

    slow_code = "import time\ndef half(total, sales):\n    time.sleep(2)\n    return total + len(sales)\n"
    models.answers["half"] = [python(slow_code), "That is the sum."]
    questions = [ASK_TOTAL, "%%ask half(total, sales)\nAdd the number of rows."]
    texts = [models.first_cell('store="memory://"'), DATA, *questions, "sales = pd.concat([sales, sales])", *questions]
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(text) for text in texts])
    NotebookClient(notebook, resources={"metadata": {"path": tmp_path}}).execute()
    assert "694" in str(notebook.cells[-1].outputs)


def test_a_terminal_prints_how_to_get_the_answer_and_later_the_answer(tmp_path, models):
    cells = [models.first_cell(), DATA, ASK_TOTAL, "total.result();", "print('again')", ASK_TOTAL]
    program = (
        f"from IPython import InteractiveShell\nfor cell in {cells!r}:\n InteractiveShell.instance().run_cell(cell)"
    )
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True, check=True)
    first, second = done.stdout.split("again")
    assert "total.result() waits" in first
    assert WORDS in second
    assert "345" in second
