"""The actions of a user on a screen, by name. Each returns a message for the user, or "" on success."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ...core.base.errors import DagError
from . import editing
from .editing import literal
from .user_session import UserSession

UserAction = Mapping[str, Any]
VERBS = ("pause", "resume", "cancel", "finish")


def perform(user: UserSession, run: Any, message: UserAction) -> str:
    """Perform an action. Raises `HexdagError`, or ValueError for a message that makes no sense."""
    act = ACTIONS.get(str(message.get("act")))
    if act is None:
        raise ValueError(f"there is no action {message.get('act')!r}")
    return act(user, run, message)


def _vote(user: UserSession, _: Any, m: UserAction) -> str:
    reason, seen = str(m.get("reason", "")), str(m.get("seen", ""))
    limit = None if m.get("most_lost") in (None, "") else float(m["most_lost"])
    return user.vote(str(m["proposal"]), str(m["choice"]), reason, seen, limit)


def _try(user: UserSession, _: Any, m: UserAction) -> str:
    """Let the proposed nodes run once before the vote."""
    id_, found = str(m["proposal"]), user.identity
    proposal, via = user.lab.open_run(id_.rpartition("/")[0]).proposal(id_), found.via if found else ""
    return user.act("try a proposal", lambda by: proposal.try_out(by, via=via, seen=str(m.get("seen", ""))))


def _answer(user: UserSession, _: Any, m: UserAction) -> str:
    return user.answer(str(m["question"]), str(m["value"]), int(m["seen"]))


def _vote_all(user: UserSession, _: Any, m: UserAction) -> str:
    """Approve several proposals, each in the state that the screen shows."""
    said = [user.vote(str(id_), "approve", "", str(seen)) for id_, seen in m["proposals"]]
    return "; ".join(text for text in said if text)


def _edit(user: UserSession, _: Any, m: UserAction) -> str:
    """Propose a change of a proposal in its place."""
    id_ = str(m["proposal"])
    run = user.lab.open_run(id_.rpartition("/")[0])
    values = {(str(node), str(key)): str(text) for node, key, text in m["values"]}
    kept = [str(name) for name in m["kept"]]
    return editing.put_instead(user, run, run.feed.state.proposals[id_], kept, values, str(m.get("reason", "")))


def _again(user: UserSession, _: Any, m: UserAction) -> str:
    id_ = str(m["proposal"])
    proposal = user.lab.open_run(id_.rpartition("/")[0]).proposal(id_)
    return user.act("propose again", lambda by: proposal.propose_again(by))


def _steer(user: UserSession, run: Any, m: UserAction) -> str:
    verb = str(m["verb"])
    if verb not in VERBS:
        raise ValueError(f"a run cannot be told to {verb}")
    return user.steer(run, verb)


def _retry(user: UserSession, run: Any, m: UserAction) -> str:
    return user.act("run a node again", lambda by: run.retry(m.get("node") or None, by=by))


def _rerun(user: UserSession, run: Any, m: UserAction) -> str:
    return user.act("run a node again", lambda by: run.rerun(str(m["node"]), by=by))


def _stale(user: UserSession, run: Any, _: UserAction) -> str:
    return user.act("run nodes again", lambda by: run.run_stale(by=by))


def _revert(user: UserSession, run: Any, m: UserAction) -> str:
    return user.act("go back to a version", lambda by: run.revert(int(m["to"]), by=by))


def _set_result(user: UserSession, run: Any, m: UserAction) -> str:
    value = literal(str(m["value"]), "the result")
    return user.act("set a result", lambda by: run.set_result(str(m["node"]), value, str(m.get("reason", "")), by=by))


def _change(user: UserSession, run: Any, m: UserAction) -> str:
    """New parameters for a node, which runs again with them."""
    node, given = str(m["node"]), {str(key): str(text) for key, text in m["params"].items()}
    spec = run.view.dag.nodes[node]
    new = {key: literal(text, f"{node}: {key}") for key, text in given.items() if text != repr(spec.params.get(key))}
    if not new:
        raise DagError("nothing has changed; edit a parameter first")
    return user.act("change a node", lambda by: run.set_params(node, new, by=by, reason=str(m.get("reason", ""))))


def _drain(user: UserSession, _: Any, m: UserAction) -> str:
    worker = str(m["worker"])
    return user.drain(worker) or f"{worker} has stopped."


def _choose(user: UserSession, _: Any, m: UserAction) -> str:
    """Settle a conflict of a draft."""
    for draft in user.lab.drafts():
        for held in draft.conflicts if draft.name == m["draft"] else ():
            if held.digest.hex() == m["conflict"]:
                return user.choose(draft, draft.choices(held)[int(m["choice"])])
    return "this conflict is settled already"


#: each has a row in the table of docs/security.md
ACTIONS: Mapping[str, Callable[[UserSession, Any, UserAction], str]] = {
    "vote": _vote, "vote_all": _vote_all, "try": _try, "answer": _answer, "edit": _edit, "again": _again,
    "steer": _steer, "retry": _retry, "rerun": _rerun, "stale": _stale, "revert": _revert, "set": _set_result,
    "change": _change, "drain": _drain, "choose": _choose,
}  # fmt: skip
