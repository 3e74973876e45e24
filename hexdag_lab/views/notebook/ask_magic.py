"""The magic `%%ask`: reads its line, and completes the names in it. `lab.notebook.asking` has the rules."""

from __future__ import annotations

import ast
import re
from keyword import iskeyword
from typing import Any, NamedTuple

from IPython.core.error import UsageError
from IPython.core.magic import no_var_expand

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.asked import DOTS
from hexdag_lab.core.dag.code.syntax import tree_or_none
from hexdag_lab.lab.lab import Lab, connection_of, open_labs
from hexdag_lab.lab.notebook import asking
from hexdag_lab.lab.notebook.questions import AskedQuestion, watch_cells
from hexdag_lab.lab.run import run_following

from .question_cell import show_question

EXAMPLE = "%%ask drop(sales, returns)"
_AGENT = re.compile(r"""(?<!\S)--agent[\s=]+("[^"]+"|'[^']+'|[^\s"']+)""")


class AskLine(NamedTuple):
    """The first line of a question's cell. `names` are those in its brackets."""

    name: str
    names: list[str]
    agent: str | None


def parse_line(line: str) -> AskLine:
    """Read what follows `%%ask`. Raises `UsageError`."""
    agents = [agent.strip("\"'") for agent in _AGENT.findall(line)]
    rest = _AGENT.sub("", line).strip()
    if len(agents) > 1 or "--" in rest.partition("#")[0]:
        raise UsageError(f"%%ask has one option, which takes one name: {EXAMPLE} --agent analyst")
    tree = tree_or_none(rest)
    match tree and tree.body:
        case [ast.Expr(ast.Call(ast.Name(name), arguments, keywords))] if arguments or keywords:
            names = [ast.unparse(part) for part in (*arguments, *keywords)]
        case [ast.Expr(ast.Name(name) | ast.Call(ast.Name(name)))]:
            raise UsageError(f"%%ask: the agent gets only what you name in brackets, as in %%ask {name}(sales)")
        case _:
            raise UsageError(f"%%ask needs a name, and the data in brackets: {EXAMPLE}. The question goes below that")
    if others := [given for given in names if given != DOTS and not _is_name(given)]:
        raise UsageError(f"%%ask: {others[0]} is not a name; assign it to a variable in a cell above, and name that")
    if repeated := [given for given in names if names.count(given) > 1]:
        raise UsageError(f"%%ask: {repeated[0]} is named twice; leave one out")
    return AskLine(name, names, agents[0] if agents else None)


def _is_name(text: str) -> bool:
    return text.isidentifier() and not iskeyword(text)


def _lab_of(shell: Any) -> Lab:
    """Return the lab that a question goes to: one that the notebook holds, if possible with a live run."""
    labs = open_labs()
    if not labs:
        raise UsageError(f"%%ask: no lab is open; run these lines first:\nlab = hx.Lab()\n{asking.ADD_ANALYST}")
    variables = [value for name, value in list(shell.user_ns.items()) if not name.startswith("_")]
    labs = [lab for lab in labs if any(lab is value for value in variables)] or labs
    labs = [lab for lab in labs if asking.live_graph_in(connection_of(lab), shell)] or labs
    return labs[-1]


def complete(shell: Any, event: Any) -> list[str]:
    """Return the completions in the magic's line: the option, its agents, and the names that a question can take."""
    before = event.text_until_cursor.removesuffix(event.symbol)
    connections = [connection_of(lab) for lab in open_labs()]
    if re.search(r"--agent[\s=]+$", before):
        return [agent for connection in connections for agent in asking.analysts_of(connection)]
    if before.count("(") > before.count(")"):
        names = asking.possible_inputs(shell, connections)
        named = re.findall(r"\w+", before.partition("(")[2])
        follows_question = any(isinstance(shell.user_ns.get(name), AskedQuestion) for name in named)
        return [*names, DOTS] if follows_question and DOTS not in before else names
    return ["--agent"]


def _give_body(lines: list[str]) -> list[str]:
    """IPython refuses a cell of one line before the magic can say where the question goes."""
    return [*lines, "\n"] if len(lines) == 1 and lines[0].split()[:1] == ["%%ask"] else lines


# IPython then skips it when it checks whether a cell is complete, so a terminal still waits for the question.
_give_body.has_side_effects = True  # type: ignore[attr-defined]


def register(shell: Any) -> None:
    """Add `%%ask` to a notebook."""

    @no_var_expand
    def ask(line: str, cell: str) -> None:
        """Ask an agent a question about your data.

        Usage: %%ask NAME(INPUTS) [--agent AGENT]

        The rest of the cell is the question. The inputs are variables, nodes or earlier questions, and the agent gets
        nothing else. A pathlib.Path lets it read that file or folder. The cell does not wait: the words, the result
        and the code appear below it.

        Example::

            lab = hx.Lab()
            lab.add_agent(hx.LLMAgent("analyst", model="provider:model", python=True))

            %%ask drop(sales, returns)
            Why did revenue fall in March? Draw a chart.

        Afterwards drop.result() waits for the value, drop.explanation() gives the words, and the next question can
        name drop. With three dots, as in by_plan(drop, ...), it also gets the inputs of drop. If several agents have
        python=True, choose one with --agent.

        If you run the cell again with the same text and data, nothing runs, also after a restart. With new data, the
        answer's code runs without a model, and the questions that build on it get that data too. With a new text or
        other inputs, the agent is asked again. A copy of the notebook starts with the code and the notes of this one.
        """
        asked = parse_line(line)
        if not cell.strip():
            raise UsageError("%%ask: the question is empty; write it in the lines below %%ask")
        try:
            lab = _lab_of(shell)
            connection = connection_of(lab)
            question = asking.draft(shell, connection, asked.name, asked.names, cell.strip(), asked.agent)
            graph = asking.live_graph_in(connection, shell) or asking.start_run(
                shell, connection, lab.policy, lab.tool_policy
            )
            run = run_following(graph)
            asking.submit(question, graph, run)
        except HexdagError as error:
            raise UsageError(f"%%ask: {error}") from None
        for hint in question.hints:
            print(hint)
        show_question(run, asked.name)

    watch_cells(shell)
    if _give_body not in shell.input_transformers_cleanup:
        shell.input_transformers_cleanup.append(_give_body)
    shell.set_hook("complete_command", complete, str_key="%%ask")
    shell.register_magic_function(ask, "cell", "ask")
