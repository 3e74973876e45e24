"""What a cell with `%%ask` does. It checks everything first, so that a bad cell sends and pays nothing."""

from __future__ import annotations

import builtins
import re
from collections.abc import Iterable, Mapping, Sequence
from difflib import get_close_matches
from pathlib import Path
from types import FunctionType, ModuleType
from typing import TYPE_CHECKING, NamedTuple

from hexdag_lab.agents.models.config import EXAMPLE
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.asked import DOTS, is_question, own_inputs, question_task
from hexdag_lab.core.dag.code.references import resolved
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import Node, NodeSpec
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, TEXT
from hexdag_lab.core.machine.answers import computes, run_inputs_for, upstreams_for
from hexdag_lab.core.machine.history import divergence_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.policy import Policy
from hexdag_lab.lab import rules, runs
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.pull.notebook_json import cells_of
from hexdag_lab.lab.run_index import checked_id
from hexdag_lab.runtime.journal import store_schema
lazy from hexdag_lab.lab.connection.engines import give_engines, inherit_engines

from .copied_answers import NewQuestion, copied_answer
from .defining_file import this_notebook
from .follower import notebook_name
from .given_paths import check_paths, hints_for_texts
from .headless import HEADLESS
from .live_graph import REPEAT_AT_ONCE, LiveGraph, graphs_of, only_questions_error
from .own_run import own_run
from .question_values import TakenValue, kept_value, take_value
from .questions import AnsweringRun, AskedQuestion, pass_down, present_inputs, questions_below, questions_in

if TYPE_CHECKING:
    from IPython.core.interactiveshell import InteractiveShell

ADD_ANALYST = f'lab.add_agent(hx.LLMAgent("analyst", model="{EXAMPLE}", python=True))'

InputSource = str | ValueRef | None
"""What a question's input comes from: a node or an input of the run, a stored value, or else the variable."""


class Draft(NamedTuple):
    """A question that is not in a run yet, with the values of its variables, by the names of its own inputs."""

    spec: NodeSpec
    names: tuple[str, ...]  # as its brackets have them
    values: Mapping[str, TakenValue | ValueRef]  # three dots give the value that a question above has stored
    hints: tuple[str, ...]  # for its cell to show


def draft(
    shell: InteractiveShell, connection: Connection, name: str, names: Sequence[str], text: str, agent: str | None
) -> Draft:
    """Return the question of a cell, or raise `Refused`. `names` are those in its brackets. This starts no run."""
    _check_name(shell, name, names, text)
    taker = _taker(connection, agent)
    sources: dict[str, InputSource] = {given: _node_named(shell, connection, given) for given in names if given != DOTS}
    order = list(sources)
    if DOTS in names:
        inherited = _inputs_above(shell, connection, name, sources)
        sources |= inherited
        order += [DOTS, *inherited]
    nodes = {given: source if isinstance(source, str) else None for given, source in sources.items()}
    spec = question_task(name, text, taker, nodes, order)
    values: dict[str, TakenValue | ValueRef] = {}
    for variable, key in own_inputs(spec).items():
        source = sources[variable]
        if isinstance(source, ValueRef):
            values[key] = source
        else:
            values[key] = take_value(variable, resolved(shell.user_ns[variable]))
    variables = {value.variable: value.value for value in values.values() if isinstance(value, TakenValue)}
    check_paths(variables, connection.site)
    sandbox = getattr(connection.agents[taker].run, "sandbox", None)
    return Draft(spec, tuple(names), values, tuple(hints_for_texts(variables, sandbox)))


def _inputs_above(
    shell: InteractiveShell, connection: Connection, name: str, named: Mapping[str, InputSource]
) -> dict[str, InputSource]:
    """Return what three dots stand for: the inputs of the questions in the brackets, unless these name them too."""
    if (graph := live_graph_in(connection, shell)) is not None:
        graph.update()  # the cell before may have defined a task
    state = _state_of_run(shell, connection)
    asked = questions_in(shell).of_run(connection, state.run)
    sources: dict[str, InputSource] = {}
    has_question = False
    for given, node in named.items():
        if isinstance(node, str):
            inputs = _inputs_of(state, asked, node)
        elif given in state.dag and is_question(state.dag.nodes[given]):  # its code was taken, and reads the variables
            variables = _inputs_of(state, {}, given) or ()
            inputs = {variable: _node_named(shell, connection, variable) for variable in variables}
        else:
            inputs = None
        has_question |= inputs is not None
        for variable, source in (inputs or {}).items():
            if variable not in named and sources.setdefault(variable, source) != source:
                problem = f"the questions in the brackets have different data as {variable}"
                fix = f"run their cells again, or name {variable} in the brackets"
                raise Refused(problem, rule="question-input", fix=fix)
    if not has_question:
        fix = f"name an earlier question too, or write your variables in their place, as in {name}(sales)"
        raise Refused(
            "three dots stand for the inputs of the questions in the brackets", rule="question-input", fix=fix
        )
    return sources


def _inputs_of(state: RunState, asked: Mapping[str, AskedQuestion], node: str) -> dict[str, InputSource] | None:
    """Return the inputs of a question or another task that computes, by name; None for any other node."""
    if node in asked:
        spec = asked[node].spec
        stored = present_inputs(state, asked[node])
        sources = dict(spec.inputs)
    elif node in state.dag and computes(state, state.dag.nodes[node]):
        spec = state.dag.nodes[node]
        stored = state.inputs
        sources = run_inputs_for(state, node) | upstreams_for(state.dag.entries[node])
    else:
        return None
    variables = {parameter: variable for variable, parameter in ESCAPED_INPUTS.items()}
    inputs: dict[str, InputSource] = {variables.get(parameter, parameter): key for parameter, key in sources.items()}
    inputs |= {variable: stored.get(key) for variable, key in own_inputs(spec).items()}
    return {variable: inputs[variable] for variable in (*spec.input_order, *inputs) if variable in inputs}


def submit(question: Draft, graph: LiveGraph, run: AnsweringRun) -> None:
    """Propose a question to a live run, and put it in the variable of its name."""
    spec = question.spec
    graph.update()
    _check_place(graph, spec)
    rules.read_rules(run._connection, run.id)
    shipping, state = run._connection.shipping, graph.feed.state
    inputs = {}
    for key, value in question.values.items():
        inputs[key] = value if isinstance(value, ValueRef) else kept_value(shipping, state, spec.name, value)
    if any(value.servers for value in inputs.values()):  # a new kernel has the same input, and a node may wait for it
        _bind_engines(run._connection, graph, question, inputs)
        run._connection.surroundings.update(state.run)
    copy = copied_answer(run._connection, NewQuestion(spec, inputs, state, graph.notebook))
    asked = AskedQuestion(spec, question.names, inputs, run, state.version, copy)
    pass_down(state, graph.questions, asked)
    keys = {name: key for name, key in own_inputs(spec).items() if isinstance(question.values[key], TakenValue)}
    questions_in(graph.shell).add(asked, {name: inputs[key] for name, key in keys.items()})
    graph.update()
    if spec.name not in graph.sync.behind:  # else the agent would check what the cell is about to replace
        rules.check_answers(run._connection, run.id, [spec.name])


def _bind_engines(connection: Connection, graph: LiveGraph, question: Draft, inputs: Mapping[str, ValueRef]) -> None:
    """Bind a question's engines to its inputs. Like tables, they pass to follow-ups, and through three dots."""
    spec, run_id = question.spec, graph.run_id
    follow_ups = questions_below(graph.feed.state, graph.questions, spec.name)
    for key, value in question.values.items():
        parameter = key.partition(".")[2]
        if not inputs[key].servers:
            continue
        if isinstance(value, TakenValue):
            heirs = [f"{name}.{parameter}" for name in follow_ups]
            give_engines(connection, run_id, key, value.value, heirs)
        else:
            inherit_engines(connection, run_id, key, [f"{node}.{parameter}" for node in spec.inputs.values()])


def _check_name(shell: InteractiveShell, name: str, names: Sequence[str], text: str) -> None:
    rename = "give the question another name"
    if name in names:
        raise Refused(f"{name} names itself as an input", rule="question-name", fix=rename)
    if hasattr(builtins, name):
        raise Refused(f"the question would hide Python's builtin {name}", rule="question-name", fix=rename)
    if name in shell.user_ns and not isinstance(shell.user_ns[name], AskedQuestion):
        problem = f"{name} is a variable that holds no question, and would be overwritten"
        raise Refused(problem, rule="question-name", fix=f"{rename}, or run `del {name}` first")
    if _is_in_other_cell(shell, name, names, text):
        fix = f"{rename}; if that cell is gone, run `del {name}` first"
        raise Refused(f"another cell already asks a question named {name}", rule="question-name", fix=fix)


def _is_in_other_cell(shell: InteractiveShell, name: str, names: Sequence[str], text: str) -> bool:
    questions = questions_in(shell)
    if questions.running is not None or name not in shell.user_ns:
        return questions.is_in_other_cell(name)
    # Without ids, as under nbclient, only the saved notebook can tell a second cell from an edit.
    file = this_notebook() or notebook_name(shell).replace(f"{HEADLESS}.ipynb", ".ipynb")
    pattern = re.compile(rf"\s*%%ask\b.*\s{name}\s*\((.*?)\).*\n((?s:.*))")
    matches = filter(None, (pattern.match("".join(cell.get("source", ""))) for cell in cells_of(Path(file))))
    saved = {(tuple(re.findall(r"\w+|\.\.\.", match[1])), match[2].strip()) for match in matches}
    earlier = shell.user_ns[name]
    both = {(earlier._names, earlier.spec.params[TEXT]), (tuple(names), text)}
    return len(both) == 2 and both <= saved


def live_graph_in(connection: Connection, shell: InteractiveShell) -> LiveGraph | None:
    """Return the graph of the lab's run that began to follow this notebook last."""
    return next((graph for graph in reversed(graphs_of(connection)) if graph.shell is shell), None)


def start_run(shell: InteractiveShell, connection: Connection, policy: Policy, tool_policy: Policy | None) -> LiveGraph:
    """Start or continue the run that `lab.live()` would return, and let it follow only the questions."""
    run_id, shipping = checked_id(own_run(connection, shell)), connection.shipping
    if _exists(connection, run_id):
        runs.attach(connection, run_id)
    else:
        connection.must_be_led("start a run")
        runs.start(
            connection,
            Dag.of(),
            run_id=run_id,
            inputs=FrozenDict(),
            schedule="ready",
            policy=shipping.policy(policy),
            tool_policy=None if tool_policy is None else shipping.policy(tool_policy),
            budget=None,
            defined_in=this_notebook(),
            awaits_options=True,
        )
    return LiveGraph(connection, run_id, repeat=REPEAT_AT_ONCE, take_over=False, inputs=None, only_questions=True)


def _exists(connection: Connection, run_id: str) -> bool:
    return connection.in_store(lambda store: store.get(store_schema.summary(run_id))) is not None


def analysts_of(connection: Connection) -> list[str]:
    """Return the names of a lab's agents that compute."""
    return [agent.id for agent in connection.agents.values() if getattr(agent.run, "computes", False) is True]


def possible_inputs(shell: InteractiveShell, connections: Iterable[Connection]) -> list[str]:
    """Return the user's variables that may hold data or a node, and the nodes of the live runs."""
    graphs = filter(None, (live_graph_in(connection, shell) for connection in connections))
    nodes = {name for graph in graphs for name in graph.feed.state.dag}
    variables = {
        name
        for name, value in list(shell.user_ns.items())
        if shell.user_ns_hidden.get(name) is not value and not isinstance(value, ModuleType | FunctionType | type)
    }
    return sorted(name for name in nodes | variables if not name.startswith("_"))


def _taker(connection: Connection, wanted: str | None) -> str:
    """Return the agent that gets the question."""
    analysts = analysts_of(connection)
    if not analysts:
        raise Refused("the lab has no agent that computes", rule="agent", fix=f"run this line first:\n{ADD_ANALYST}")
    choices = " or ".join(f"--agent {analyst}" for analyst in analysts)
    if wanted is None and len(analysts) > 1:
        raise Refused(f"{listed(analysts)} compute", rule="agent", fix=f"choose one with {choices}")
    if wanted is not None and wanted not in analysts:
        problem = f"{wanted} has no python=True" if wanted in connection.agents else f"the lab has no agent {wanted}"
        raise Refused(problem, rule="agent", fix=f"write {choices}")
    return wanted or analysts[0]


def _node_named(shell: InteractiveShell, connection: Connection, name: str) -> str | None:
    """Return the node that a name in the brackets stands for; None if it is a variable with a value."""
    namespace, graph = shell.user_ns, live_graph_in(connection, shell)
    value = namespace.get(name)
    is_node = isinstance(value, Node | NodeSpec)
    if name in namespace and not is_node:
        return None
    nodes = _state_of_run(shell, connection).dag.nodes
    if not is_node and name not in nodes and (graph is None or name not in graph.defined):
        variables = [variable for variable in namespace if not variable.startswith("_")]
        guesses = get_close_matches(name, [*variables, *nodes], n=1)
        fix = f"did you mean {guesses[0]}?" if guesses else "run the cell that defines it first"
        raise Refused(f"there is no variable or node {name}", rule="unknown-variable", fix=fix)
    is_asked = isinstance(value, AskedQuestion) if is_node else name in nodes and is_question(nodes[name])
    if not is_asked and (graph is None or graph.only_questions):
        raise only_questions_error(name)
    return str(value.name) if isinstance(value, Node | NodeSpec) else name


def _state_of_run(shell: InteractiveShell, connection: Connection) -> RunState:
    """Return the run that a question would join; an empty state if that has not started."""
    graph = live_graph_in(connection, shell)
    run_id = own_run(connection, shell) if graph is None else graph.run_id
    return connection.read(run_id) if _exists(connection, run_id) else RunState()


def _check_place(graph: LiveGraph, spec: NodeSpec) -> None:
    """Raise `Refused` if the run's graph has no place for a question."""
    name, state = spec.name, graph.feed.state
    is_foreign = name in state.dag and divergence_of(state, name).given is None
    is_defined = name in graph.defined and name not in graph.questions
    if is_defined or (is_foreign and not is_question(state.dag.nodes[name])):
        problem = f"run {graph.run_id} already has a node {name}"
        raise Refused(problem, rule="question-name", fix="give the question another name")
    upstreams = {given: node for given, node in spec.inputs.items() if node not in own_inputs(spec).values()}
    below = {name, *state.dag.below(name)} if name in state.dag else {name}
    for given, node in upstreams.items():
        if node in below:
            raise Refused(f"{name} cannot take {given}, which needs {name}", rule="cycle", fix=f"leave {given} out")
        if list(upstreams.values()).count(node) > 1:
            raise Refused(f"the node {node} is named twice", rule="question-input", fix=f"leave {given} out")
        if node not in state.dag and node in state.inputs:  # three dots have passed it on
            continue
        if node not in state.dag and node in graph.sync.waiting:
            raise graph.why_missing(node)
        if node not in state.dag and not (graph.sync.asked and node in graph.defined):
            raise Refused(f"{given} is not in run {graph.run_id}", rule="not-in-graph", fix="run its cell first")
