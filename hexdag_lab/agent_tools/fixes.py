"""Rewords the lab's refusals for an agent that has only tools: the lab's own fixes are calls in Python."""

from __future__ import annotations

import re

from ..core.base.errors import Refused, UnknownNode

_OWNER = "only the lab's owner can change that: tell the person you work for"
_EDIT = "use `edit` with code=, params= or remove=, which also changes nodes that run or have finished"
_BY_RULE = {
    "unknown-run": "`runs` lists the values for run=",
    "unknown-proposal": "pass proposal= as RUN/pN; `inbox` lists the open ones",
    "unknown-question": "`inbox` lists the values for question=",
    "version": "`versions` lists the values for to=",
    "nothing-failed": "`rerun` with node= runs a finished node again",
    "not-failed": "`rerun` with the same node= runs it again",
    "answered": "`node` shows the answer; `rerun` with that node= asks again",
    "stale-base": "the graph has changed meanwhile: call this tool again",
    "run-over": f"pass another run= that `runs` lists; otherwise {_OWNER}",
    "inputs": "give it a default or the name of a node in the code, a value in params=, or keep its upstream node",
    **dict.fromkeys(("running", "finished", "frozen-input"), _EDIT),
    "same-plan": "`outcome` with that proposal= has its votes; change the code or the values before you propose again",
    "own-proposal": "`outcome` waits for the votes of others; `withdraw` takes it back",
    "late-voter": "`outcome` waits for the votes of others",
    "decided": "`outcome` with this proposal= says how it ended; `revert` undoes an applied one",
    "not-yours": "name one of your own proposals, or leave out in_reply_to=; `vote` gives your opinion on others",
    "too-many-open": "`withdraw` some of yours; `inbox` lists them",
    "operation": "use `propose` with an operation that `catalogue` lists",
    "study-over": f"`finish_study` without arguments shows its outcome; for another study, {_OWNER}",
    "proposed": "`finish_study` without arguments shows the proposal; if it is yours, `withdraw` it to name another",
    "caps": f"propose less at once, or `withdraw` an open proposal; if the limit is used up, {_OWNER}",
    "budget": f"propose less work, or remove nodes with `edit`; for a higher budget, {_OWNER}",
    **dict.fromkeys(("stranger", "observer", "capability", "agent", "not-invited", "unsigned", "result"), _OWNER),
}
_BY_CALL = {
    "run.rewrite": "`propose_code` changes the code",
    "run.reload": "`propose_code` changes the code, and `retry` runs it again",
    "run.retry": "`retry` runs it again",
    "run.rerun": "`rerun` runs it again",
    "run.run_stale": "`rerun` runs it again",
    "run.versions": "see `versions`",
    "Changeset.on": "`edit` with code= also changes its inputs",
}
_CALL = re.compile(r"(?<![\w./])(?:run|lab|hx|Changeset)\.\w+|\b(?:finished|running)=|\bhexdag-lab \w")


def problem_of(error: Exception) -> str:
    """Return an error as a sentence, with a fix that an agent can use."""
    if isinstance(error, Refused):
        return with_fix(error.message, error.rule, error.fix)
    text = for_tools(str(error))
    if isinstance(error, UnknownNode):
        return f"{text}; `get_dag` lists the nodes, and `versions` the versions"
    return text


def with_fix(message: str, rule: str, fix: str) -> str:
    """Return the message of a refusal or a failed check, with the fix for its rule."""
    return for_tools("; ".join(filter(None, [message, _BY_RULE.get(rule, fix)])))


def for_tools(text: str) -> str:
    """Return one of the lab's sentences with tools in place of the advice that needs Python or a terminal."""
    first, *advice = text.split("; ")
    return "; ".join(dict.fromkeys([first, *map(_reworded, advice)]))


def _reworded(advice: str) -> str:
    call = _CALL.search(advice)
    if call is None:
        return advice
    return _EDIT if call[0].endswith("=") else _BY_CALL.get(call[0], _OWNER)
