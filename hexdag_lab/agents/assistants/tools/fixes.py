"""Advice for an agent that has only tools. The lab's own fixes are often calls in Python, or commands.

An error or a failed check keeps its fix apart from its message, and names a rule. Where `FIXES` has that rule, an
agent gets the fix from there. A rule whose own fix needs neither Python nor a terminal needs no entry.
"""

from __future__ import annotations

from hexdag_lab.core.base.errors import HexdagError, Refused, UnknownNode, parts_of
from hexdag_lab.core.machine.proposals.apply_proposal import why_and_check
from hexdag_lab.core.proposals.proposal import Proposal

_OWNER = "only the lab's owner can change that: tell the person you work for"
_EDIT = "use `edit` with code=, params= or remove=, which also changes nodes that run or have finished"
FIXES = {
    "no-run": "pass run=, one of those that `runs` lists",
    "unknown-run": "`runs` lists the values for run=",
    "unknown-proposal": "pass proposal= as RUN/pN; `inbox` lists the open ones",
    "unknown-question": "`inbox` lists the values for question=",
    "version": "`versions` lists the values for to=",
    "nothing-failed": "`rerun` with node= runs a finished node again",
    "nothing-stale": "`rerun` with node= runs a finished node again",
    "not-failed": "`rerun` with the same node= runs it again",
    "item-not-run": "`rerun` without items= runs all items of the node",
    "queue": f"a queue handles each case once, but an orchestrator can `retry` failed ones; otherwise {_OWNER}",
    "unknown-case": "`node` lists the failed cases of a stage",
    "replaced": "`inbox` lists the request that replaces it; read its messages, and vote there",
    "tool-call": "`vote` on it while it is open; afterwards, `rerun` with its node= lets the node ask again",
    "applied": "`rerun` with node= runs a finished node again",
    "pruned-result": "`revert` to its version computes it again",
    "pruned-input": "`versions` lists later values for to=; only a person can give that data again",
    "no-answer": "`inbox` lists the open answers",
    "answered": "`node` shows the answer; `rerun` with that node= asks again",
    "stale-base": "the graph has changed meanwhile: call this tool again",
    "run-over": f"pass another run= that `runs` lists; otherwise {_OWNER}",
    "inputs": "give it a default or the name of a node in the code, a value in params=, or keep its upstream node",
    "lost-parameter": "put it back, or use `edit` with code=, which also changes its inputs",
    "part-of-code": "`propose_code` changes the code",
    **dict.fromkeys(("running", "finished", "frozen-input"), _EDIT),
    "same-plan": "`outcome` with that proposal= has its votes; change the code or the values before you propose again",
    "own-proposal": "`outcome` waits for the votes of others; `withdraw` takes it back",
    "late-voter": "`outcome` waits for the votes of others",
    "decided": "`outcome` with this proposal= says how it ended; `revert` undoes an applied one",
    "not-yours": "name one of your own proposals, or leave out in_reply_to=; `vote` gives your opinion on others",
    "too-many-open": "`withdraw` some of yours; `inbox` lists them",
    "operation": "use `propose` with an operation that `catalogue` lists",
    "study": f"`study` shows the study that you work in; for another one, {_OWNER}",
    "study-over": f"`finish_study` without arguments shows its outcome; for another study, {_OWNER}",
    "proposed": "`finish_study` without arguments shows the proposal; if it is yours, `withdraw` it to name another",
    "caps": f"propose less at once, or `withdraw` an open proposal; if the limit is used up, {_OWNER}",
    "budget": f"propose less work, or remove nodes with `edit`; for a higher budget, {_OWNER}",
    "inspect": "read the wrong rows of the open half instead, with `experiments`",
    "unanswered": "the command is saved, and counts when the owner continues the run: tell the person you work for",
    **dict.fromkeys(("stranger", "observer", "capability", "agent", "not-invited", "unsigned", "result"), _OWNER),
    "no-decider": _OWNER,
    "other-python": _OWNER,
    **dict.fromkeys(("baseline", "budget-refused", "closed", "damaged", "lease", "no-leader", "no-key"), _OWNER),
}


def problem_of(error: Exception) -> str:
    """Return an error as a sentence, with a fix that an agent can use."""
    if isinstance(error, Refused):
        return with_fix(error.message, error.rule, error.fix)
    if isinstance(error, UnknownNode):
        return f"{error}; `get_dag` lists the nodes, and `versions` the versions"
    if isinstance(error, HexdagError) and (parts := parts_of(error)):
        return with_fix(*parts)
    return str(error)


def with_fix(message: str, rule: str, fix: str) -> str:
    """Return the message of a refusal or a failed check, with the fix for its rule."""
    return "; ".join(filter(None, [message, FIXES.get(rule, fix)]))


def why_of(proposal: Proposal) -> str:
    """Return why a proposal is in its state. If a check has rejected it, the fix is one for tools."""
    why, check = why_and_check(proposal)
    return why if check is None else with_fix(why, check.rule, check.fix)
