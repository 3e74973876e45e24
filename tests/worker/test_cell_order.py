"""The order in which cells ran is no edit, and neither is a try of a graph. A real edit is always one."""

import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.display.long_texts import with_texts_on_lines
from hexdag_lab.core.dag.code.identity.clients.unordered import unordered_digest
from hexdag_lab.lab.connection.last_call import load_last_call, note_bare_digests
from tests.worker.notebook_cells import new_notebook

IMPORTS = "import hexdag_lab as hx\nfrom pydantic_ai import Agent"
TOOLS = """
LIMIT = 1000
@hx.tool(read_only=True)
def find(order: str) -> str:
    return order
@hx.tool(approve=lambda text: len(text) > LIMIT)
def mail(text: str) -> str:
    return "sent"
"""
ASKING = """
@hx.tool
def remind(text: str) -> str:
    return "reminded"
def ask(text: str) -> str:
    return mail(text) + remind(find(text))
"""
AGENT = '''
matcher = Agent("openai-chat:gpt-4o", tools=[find, ask], instructions="""Match the invoice.
Be brief.
Decide.""")
'''
NODE = "@hx.node(each='cases')\nasync def match(case):\n    return (await matcher.run(case)).output"
DESK = [IMPORTS, TOOLS, ASKING, AGENT, NODE]
GRAPH = """
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, MessagesState, StateGraph
def chat(state): return {'messages': ['Hello']}
builder = StateGraph(MessagesState)
builder.add_node(chat).add_edge(START, 'chat')
THREAD = {'configurable': {'thread_id': '1'}}
@hx.node(each='cases')
def match(case): return app.invoke({'messages': [case]}, THREAD)
"""
SAVERS = [
    "app = builder.compile(checkpointer=InMemorySaver())",
    "saver = InMemorySaver()\napp = builder.compile(saver)",
]
TRY = "app.invoke({'messages': ['Hi']}, THREAD)"


class Notebook:
    def __init__(self, lab, monkeypatch, folder):
        self.lab, self.monkeypatch, self.folder = lab, monkeypatch, folder
        self.restart()

    def restart(self):
        self.cells = new_notebook(self.monkeypatch, self.folder)

    def diffs(self, *cells):
        """Run some cells and then the queue's, and return the diffs of the open proposals."""
        self.cells("pass")["lab"] = self.lab
        self.desk = self.cells(*cells, "desk = lab.queue('ap', hx.Dag.of(match))")["desk"]
        return [proposal.diff for proposal in self.desk.inbox()]

    def as_of_old_release(self):
        connection, state = self.lab._connection, self.desk.state
        both = load_last_call(connection, state).bare[state.dag.nodes["match"].digest.hex()]
        note_bare_digests(connection, "ap", state.dag, {"match": both.split()[0]})


@pytest.fixture
def notebook(monkeypatch, tmp_path):
    monkeypatch.setenv("OPENAI_API_KEY", "sk-invented")
    monkeypatch.setenv("OPENAI_BASE_URL", "http://127.0.0.1:9/v1")
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        yield Notebook(lab, monkeypatch, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("is_old", [False, True], ids=["new", "of 0.8"])
def test_cells_may_run_again_and_in_any_order(notebook, is_old):
    notebook.diffs(*DESK, TOOLS)
    for cells in ([ASKING], [IMPORTS], [TOOLS, AGENT], [NODE, IMPORTS, ASKING, TOOLS], DESK):
        if is_old:
            notebook.as_of_old_release()
        assert notebook.diffs(*cells) == []
    for cells in (DESK, [IMPORTS, NODE, ASKING, TOOLS, AGENT]):
        notebook.restart()
        if is_old:
            notebook.as_of_old_release()
        assert notebook.diffs(*cells) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit",
    [
        [TOOLS.replace("1000", "5000")],
        [TOOLS.replace("sent", "lost")],
        [TOOLS, AGENT.replace("find, ask", "ask, find")],
        [TOOLS, AGENT.replace("brief", "kind")],
    ],
)
def test_an_edit_is_proposed_whatever_the_order(notebook, edit):
    notebook.diffs(*DESK)
    notebook.as_of_old_release()
    [diff] = notebook.diffs(*edit)
    assert "# changed" not in diff
    assert notebook.diffs(TOOLS, AGENT) == []


@pytest.mark.slow
def test_data_that_a_tool_reads_counts_although_no_text_shows_it(notebook):
    data = "import numpy as np\nLIMIT = np.zeros(3)"
    tools = TOOLS.replace("LIMIT = 1000", "")
    notebook.diffs(IMPORTS, data, tools, ASKING, AGENT, NODE)
    assert notebook.diffs(tools) == []
    assert len(notebook.diffs(data.replace("zeros", "ones"), tools)) == 1


@pytest.mark.slow
@pytest.mark.parametrize("is_old", [False, True], ids=["new", "of 0.8"])
@pytest.mark.parametrize("app", SAVERS)
def test_trying_a_graph_is_no_edit(notebook, app, is_old):
    notebook.diffs(GRAPH, app, TRY)
    for cells in ([TRY], [GRAPH, app]):
        if is_old:
            notebook.as_of_old_release()
        assert notebook.diffs(*cells) == []
    [diff] = notebook.diffs(GRAPH.replace("Hello", "Bye"), app, TRY)
    assert "Bye" in diff


@pytest.mark.slow
def test_a_live_run_keeps_its_version_when_a_cell_runs_again(notebook, monkeypatch):
    names = notebook.cells("pass")
    names["lab"] = notebook.lab
    monkeypatch.setattr("IPython.core.interactiveshell.InteractiveShell._instance", names["get_ipython"]())
    run = notebook.cells("run = lab.live('draft', inputs={'cases': {}})", *DESK, "run.wait(60)")["run"]
    version = run.state.version
    notebook.cells(TOOLS, NODE, "run.wait(60)", "run.unfollow()")
    assert (run.state.version, list(run.stale)) == (version, [])


@pytest.mark.slow
def test_a_prompt_keeps_its_lines_in_a_diff(notebook):
    notebook.diffs(*DESK)
    [diff] = notebook.diffs(TOOLS, AGENT.replace("brief", "kind"))
    assert [line for line in diff.splitlines()[2:] if line[0] in "+-"] == ["-Be brief.", "+Be kind."]


@pytest.mark.slow
@pytest.mark.parametrize(
    "cell", ["from own_manager import writer\nwriter.prompt = 'New'", "own_manager.writer.prompt = 'New'"]
)
def test_a_cells_edit_is_not_shown_under_a_file(notebook, monkeypatch, tmp_path, cell):
    text = "class Writer:\n    pass\nwriter = Writer()\nwriter.prompt = 'Old'\ndef write(): return writer.prompt\n"
    (tmp_path / "own_manager.py").write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "own_manager", raising=False)
    notebook.diffs("import own_manager\n@hx.node(each='cases')\ndef match(case): return own_manager.write()")
    [diff] = notebook.diffs(cell)
    assert "own_manager.writer (set in the notebook or script)" in diff
    assert "own_manager.py" not in diff


def test_only_the_order_of_statements_that_depend_on_each_other_counts():
    agent, one, two = "a = Agent()", "@a.tool\ndef one(): pass", "@a.tool\ndef two(): pass"
    assert unordered_digest([agent, one, two]) != unordered_digest([agent, two, one])
    assert unordered_digest([agent, one]) != unordered_digest([agent, one, one])
    one, two = (text.replace("@a.", "@hx.") for text in (one, two))
    assert unordered_digest([agent, one, two]) == unordered_digest([two, one, agent, one])


@pytest.mark.parametrize(
    ("code", "shown"),
    [
        (r"a = A('x\ny')", 'a = A("""\\\nx\ny""")'),
        (r"a = A(f'{x!r:>3}\n{{y}}')", 'a = A(f"""\\\n{x!r:>3}\n{{y}}""")'),
        (r"a = '\n'.join(b'x\ny', 'x\\ny')", r"a = '\n'.join(b'x\ny', 'x\\ny')"),
    ],
)
def test_texts_of_several_lines_are_written_on_as_many(code, shown):
    assert with_texts_on_lines(code) == shown
