"""The JSON API of the dashboard's server, which the JupyterLab extension uses: runs, open proposals, and votes.
Requests need a token in a header, so that pages of other sites cannot use it. A login is enough for a queue's health.

The docstrings of the handlers are the table in docs/http.md. Errors are {"error", "fix"}: 400 invalid request, 401 no
valid token, 409 refused by the lab, 413 too large, 429 too many, 503 store unavailable.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import secrets
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Any

from panel import config
from tornado.http1connection import HTTP1Connection
from tornado.web import RequestHandler, stream_request_body

from hexdag_lab.core.base.errors import HexdagError, Refused, SchemaError, StoreUnavailable
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.limits import MOST_BODY, MOST_REQUESTS, RateLimit
from hexdag_lab.core.machine.proposals.call_ballots import why_not_editable
from hexdag_lab.core.machine.queues.case_offer import DEFAULT_CASES
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.corrections import editable_arguments
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.votes.ballot import choice_of
from hexdag_lab.lab import Lab, Queue
from hexdag_lab.lab.proposal import BallotOptions, ProposalHandle, Voted
from hexdag_lab.lab.queues.status import QueueStatus, parse_wait, queue_status
from hexdag_lab.lab.run_index import GOING_ON
from hexdag_lab.runtime.publish.case_so_far import case_so_far
from hexdag_lab.runtime.publish.cases import Case
from hexdag_lab.runtime.publish.item_cells import shown_text
from hexdag_lab.runtime.publish.run_view import RunView, reader_of
from hexdag_lab.serialization.case_keys import keyed_cases
from hexdag_lab.views.model.assumption_box import preview_of_proposal
from hexdag_lab.views.model.call_messages import load_messages
from hexdag_lab.views.model.decision import decision, expired
from hexdag_lab.views.model.finding import proposed_finding
from hexdag_lab.views.model.questions import asked as open_questions
from hexdag_lab.views.model.shown_diff import whole_diff
from hexdag_lab.views.model.tool_calls import is_person, shown_to, step_data
from hexdag_lab.views.session.expired import Renewals
from hexdag_lab.views.session.user_session import Identity, Success, UserSession, check_readable, outcome_of

from . import metrics
from .access import Access, basic_user
from .sign_in import Passwords

POLL_INTERVAL = 0.5  #: seconds between two checks for changes while a request waits
TIMEOUT = 20.0  #: seconds after which a waiting request is answered without changes
RETRY_AFTER = 10  #: seconds, while the store is unavailable
VIA = "token"
CARD_ACTIONS = ("vote", "try", "edit", "again", "ask_again", "extend_study", "propose_revert", "answer")

#: By proposal, the card of a tool call and the state that it shows. A hundred may wait, and are looked at often.
CallCards = dict[str, tuple[RunState, dict[str, Any]]]


def routes(
    lab: Lab, tokens: Mapping[str, str], access: Access | None = None, passwords: Passwords | None = None
) -> list[Any]:
    """The routes of the API; `tokens`: token -> agent id. `access` and `passwords` are the dashboard's."""
    given = {"lab": lab, "tokens": tokens, "rates": defaultdict(lambda: RateLimit(MOST_REQUESTS))}
    handlers = {"/api/state": _State, "/api/vote": _Vote, "/api/answer": _Answer, "/api/test": _StartTest}
    handlers |= {"/api/cases": _Cases, "/api/retry": _Retry, "/api/rate": _Rate}
    handlers |= {"/api/withdraw": _Withdraw, "/api/act": _CardAction}
    logins = {**given, "access": access or Access(tokens), "passwords": passwords or Passwords({})}
    with_logins = [("/api/add", _Add, logins), ("/api/health", _Health, logins), ("/metrics", _Metrics, logins)]
    return [*((path, handler, given) for path, handler in handlers.items()), *with_logins]


@stream_request_body  # otherwise Tornado reads a body of any request into memory, or drops the connection
class _JsonHandler(RequestHandler):
    """Answers in JSON, and only to requests with a valid token."""

    def initialize(self, lab: Lab, tokens: Mapping[str, str], rates: Mapping[tuple[str, str], RateLimit]) -> None:
        self.lab, self.tokens, self.rates = lab, tokens, rates

    def prepare(self) -> None:
        """Check the token, the rate and the size of a request before its body is read."""
        if isinstance(self.request.connection, HTTP1Connection):
            self.request.connection.set_max_body_size(sys.maxsize)
        self.body, self.refused = bytearray(), False
        if (agent := self.identify()) is None:
            fix = "send the header Authorization: Bearer TOKEN, with a token from `hexdag-lab serve`"
            self._refuse_unread(401, "the token is missing or not valid", fix)
            return
        self.agent, route, size = agent, self.request.path, self.request.headers.get("Content-Length", "")
        if wait := self.rates[self.agent, route].admit(time.monotonic()):  # by route: polling cannot block a vote
            self.set_header("Retry-After", wait)
            fix = f"wait {wait} s; /api/state?after=TAG waits for a change in one request"
            text = f"{self.agent} has sent {MOST_REQUESTS:,} requests to {route} within a minute"
            self._refuse_unread(429, text, fix)
        elif size.isdecimal() and int(size) > MOST_BODY:
            self._too_large(f"{int(size):,}")

    def identify(self) -> str | None:
        """Return the agent that has sent the request; None if nothing proves one."""
        given = self.request.headers.get("Authorization", "").removeprefix("Bearer ").encode()
        found = [agent for token, agent in self.tokens.items() if secrets.compare_digest(token.encode(), given)]
        return found[0] if found else None

    def data_received(self, chunk: bytes) -> None:
        if not self.refused:
            self.body += chunk
            if len(self.body) > MOST_BODY:  # it is sent in chunks, without a length
                self._too_large(f"at least {len(self.body):,}")

    def _too_large(self, size: str) -> None:
        text = f"the request has {size} bytes; the limit is {MOST_BODY:,}"
        self._refuse_unread(413, text, "shorten it, and link to the rest")

    def _refuse_unread(self, status: int, error: str, fix: str) -> None:
        """Answer at once, and discard the rest of the body. A client that is cut off would not read the answer."""
        self.refused = True
        setattr(self, str(self.request.method).lower(), lambda: None)  # Tornado calls it when the body has ended
        self.set_header("Connection", "close")
        self.refuse(status, error, fix)
        self.flush()

    def check_xsrf_cookie(self) -> None:
        """Not needed: the token identifies the user, not a cookie."""

    def tell(self, **data: Any) -> None:
        self.set_header("Content-Type", "application/json; charset=utf-8")
        self.set_header("Cache-Control", "no-store")
        self.write(text := json.dumps(data, ensure_ascii=False).encode())
        self.set_header("Content-Length", len(text))

    def refuse(self, status: int, error: str, fix: str = "") -> None:
        self.set_status(status)
        if status == 503:  # some senders of webhooks only try again if they get this
            self.set_header("Retry-After", RETRY_AFTER)
        self.tell(error=error, fix=fix)


class _State(_JsonHandler):
    async def get(self) -> None:
        """List all runs, and what waits for a decision. With `?after=TAG` the answer comes when the state differs from
        TAG, or after 20 seconds. A run with `done_when` has `goal` and `goal_check`.

        gives   `tag`, `agent`, `runs`, `inbox`, `expired`, `questions`"""
        after, give_up = self.get_query_argument("after", ""), time.monotonic() + TIMEOUT
        renewals = Renewals()
        made: CallCards = {}
        while True:
            try:
                state = await asyncio.to_thread(state_of, self.lab, self.agent, renewals, made=made)
            except StoreUnavailable as error:
                return self.refuse(503, str(error), "try again once the store answers")
            except HexdagError as error:
                return self.refuse(409, str(error))
            tag = tag_of(state)
            if tag != after or time.monotonic() > give_up:
                return self.tell(tag=tag, **state)
            await asyncio.sleep(POLL_INTERVAL)


class _Vote(_JsonHandler):
    async def post(self) -> None:
        """Vote on a proposal as the agent of the token. With `"renew": true`, renew an expired one and vote on it.

        takes   `proposal`, `choice`, `reason`, `seen`, `renew`, `most_lost`, `in_bulk`, `arguments`, `edits`, `for_all`
        gives   `state`, `tally`"""
        try:
            asked = json.loads(self.body)
            words = {key: asked[key] for key in ("proposal", "choice")}
            words |= {key: asked.get(key, "") for key in ("reason", "seen")}
            if not all(isinstance(word, str) for word in words.values()):
                raise TypeError("all values must be strings")
            if not isinstance(renew := asked.get("renew", False), bool):
                raise TypeError("renew must be true or false")
            options, edits = _ballot_options(asked)
            if renew and (edits or options["arguments"] or options["for_all"]):
                raise TypeError("a call cannot be renewed")
        except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
            fix = '{"proposal": "run-1/p1", "choice": "approve", "reason": "…", "seen": "…"}'
            return self.refuse(400, f"the ballot is not valid ({error})", fix)
        try:
            if renew:
                self.tell(**await asyncio.to_thread(self._renew, most_lost=options["most_lost"], **words))
            else:
                self.tell(**await asyncio.to_thread(self._cast, options=options, edits=edits, **words))
        except StoreUnavailable as error:
            self.refuse(503, str(error), "vote again once the store answers")
        except (HexdagError, ValueError) as error:
            self.refuse(409, str(error), str(getattr(error, "fix", "") or ""))

    def _cast(
        self, proposal: str, choice: str, reason: str, seen: str, *, options: BallotOptions, edits: dict[str, str]
    ) -> dict[str, Any]:
        said = choice_of(choice)
        check_readable(self.lab, proposal, self.agent, said)
        options["seen"] = seen
        if edits:
            options["arguments"] = self.lab.proposal(proposal).typed_arguments(edits)
        notice = self.lab.vote(proposal, self.agent, said, reason, VIA, **options)
        after = self.lab.proposal(proposal)
        answer = {"state": str(after.state), "tally": str(after.tally)}
        return {**answer, "answer": str(notice)} if notice else answer

    def _renew(self, proposal: str, choice: str, reason: str, seen: str, most_lost: float | None) -> dict[str, Any]:
        old = self.lab.proposal(proposal)
        new = old.renew(self.agent, choice_of(choice), reason, via=VIA, seen=seen, most_lost=most_lost)
        if isinstance(new, Voted):
            return {"state": str(old.state), "tally": str(old.tally), "answer": str(new)}
        return {"state": str(new.state), "tally": str(new.tally)}


def _ballot_options(asked: dict[str, Any]) -> tuple[BallotOptions, dict[str, str]]:
    """Return the options of a ballot, and its `edits`: a call's new arguments as a person has typed them."""
    for flag in ("in_bulk", "for_all"):
        if not isinstance(asked.get(flag, False), bool):
            raise TypeError(f"{flag} must be true or false")
    arguments = asked.get("arguments")
    edits = asked.get("edits", {})
    if not isinstance(arguments, dict | None):
        raise TypeError("arguments must be an object")
    if not isinstance(edits, dict) or not all(isinstance(text, str) for text in edits.values()):
        raise TypeError("edits must be an object of strings")
    if arguments and edits:
        raise TypeError("send either arguments or edits")
    most_lost = asked.get("most_lost")
    if most_lost is not None and type(most_lost) not in (int, float):
        raise TypeError("most_lost must be a number of seconds")
    in_bulk = asked.get("in_bulk", False)
    for_all = asked.get("for_all", False)
    return BallotOptions(in_bulk=in_bulk, for_all=for_all, arguments=arguments, most_lost=most_lost), edits


class _Withdraw(_JsonHandler):
    async def post(self) -> None:
        """Withdraw a proposal of the token's agent.

        takes   `proposal`, `reason`
        gives   `state`"""
        try:
            asked = json.loads(self.body)
            id_, reason = asked["proposal"], asked.get("reason", "")
            if not isinstance(id_, str) or not isinstance(reason, str):
                raise TypeError("all values must be strings")
        except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
            return self.refuse(400, f"the request is not valid ({error})", '{"proposal": "run-1/p1", "reason": "…"}')
        try:
            return self.tell(state=await asyncio.to_thread(self._withdraw, id_, reason))
        except StoreUnavailable as error:
            return self.refuse(503, str(error), "try again once the store answers")
        except HexdagError as error:
            return self.refuse(409, str(error), str(getattr(error, "fix", "") or ""))

    def _withdraw(self, id_: str, reason: str) -> str:
        proposal = self.lab.proposal(id_)
        proposal.withdraw(self.agent, reason=reason)
        return str(proposal.state)


class _CardAction(_JsonHandler):
    async def post(self) -> None:
        """Press a button of a card in the side bar. Its messages may change.

        takes   `act`
        gives   `ok`, `text`"""
        try:
            message = json.loads(self.body)
            if message["act"] not in CARD_ACTIONS:
                raise ValueError(f"a card has no action {brief(message['act'])}")
        except (ValueError, TypeError, KeyError, RecursionError) as error:
            return self.refuse(400, f"the request is not valid ({error})", "use the dashboard for this")
        user = UserSession(self.lab, Identity(self.agent, VIA))
        answer = await asyncio.to_thread(outcome_of, user, None, message)
        if answer and not isinstance(answer, Success):
            return self.refuse(409, answer)
        return self.tell(ok=bool(answer), text=answer)


class _Answer(_JsonHandler):
    async def post(self) -> None:
        """Answer a node's question with an option, free text, or JSON for a form.

        takes   `question`, `value`, `seen`
        gives   `state`"""
        try:
            asked = json.loads(self.body)
            question, value, seen = asked["question"], asked["value"], asked.get("seen", 0)
            if not isinstance(question, str) or type(seen) is not int:
                raise TypeError("question must be a string, and seen a whole number")
        except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
            fix = '{"question": "run-1/load.1", "value": "price", "seen": 12}'
            return self.refuse(400, f"the answer is not valid ({error})", fix)
        try:
            notice = await asyncio.to_thread(self.lab.answer, question, self.agent, value, VIA, seen)
            state = await asyncio.to_thread(lambda: str(self.lab.question(question).state))
        except StoreUnavailable as error:
            return self.refuse(503, str(error), "answer again once the store answers")
        except (HexdagError, ValueError) as error:
            return self.refuse(409, str(error), str(getattr(error, "fix", "") or ""))
        return self.tell(state=state, **({"answer": str(notice)} if notice else {}))


class _StartTest(_JsonHandler):
    async def post(self) -> None:
        """Test a queue's proposal on past cases; its card gets the result. `"estimate": true` starts nothing.

        takes   `proposal`, `cases`, `seen`, `estimate`
        gives   `rated`, `drawn`, `price`, `unmarked`, `note`, `shortfall`"""
        try:
            asked = {"cases": DEFAULT_CASES, "seen": "", "estimate": False, **json.loads(self.body)}
            types = {name: type(value) for name, value in asked.items()}
            if types != {"proposal": str, "cases": int, "seen": str, "estimate": bool}:
                raise TypeError("it takes the strings proposal and seen, the number cases, and the flag estimate")
        except (ValueError, TypeError, RecursionError) as error:
            return self.refuse(400, f"the request is not valid ({error})", '{"proposal": "desk/p1", "cases": 30}')
        try:
            self.tell(**await asyncio.to_thread(self._start, **asked))
        except StoreUnavailable as error:
            self.refuse(503, str(error), "try again once the store answers")
        except (HexdagError, ValueError) as error:
            self.refuse(409, str(error), str(getattr(error, "fix", "") or ""))

    def _start(self, proposal: str, cases: int, seen: str, estimate: bool) -> dict[str, Any]:
        handle = self.lab.proposal(proposal)
        offer = handle.estimate_test(cases, by=self.agent)
        if not estimate:
            handle.test(cases, by=self.agent, via=VIA, seen=seen)
        return offer._asdict()


class _QueueHandler(_JsonHandler):
    def open_queue(self, name: str) -> Queue:
        queue = self.lab.open_run(name)
        if not isinstance(queue, Queue):
            raise Refused(f"{name} is a run, not a queue", rule="queue", fix="name one that lab.queue has made")
        return queue

    def case_data(self, case: Case) -> dict[str, Any]:
        data = {"key": case.key, "state": case.state, "version": case.version, "tests": case.tests}
        if queue_of(case._run).terms.group:
            group = case.group and shown_text(case.group)
            data |= {"group": group, "behind": case.behind, "received_by": case.received_by}
        if (rating := case.rating) is None:
            return {**data, "rating": None}
        # A note may quote the case, which a program may not be allowed to read.
        cells = case.review_cells() if is_person(case._run, self.agent) else {}
        said = {"note": cells.get("note", ""), "expect": json.loads(cells.get("expect") or "{}")}
        return {**data, "rating": {"value": rating.value, "by": rating.by, **said}}

    def read_fields(self, *names: str) -> dict[str, Any]:
        """Return the body. A misspelled field is refused, since to ignore `done` or `items` would start cases."""
        asked = json.loads(self.body)
        if not isinstance(asked, dict):
            raise TypeError("its body must be a JSON object")
        if unknown := [name for name in asked if name not in names]:
            raise TypeError(f"it has the field {brief(unknown[0])}, and takes only {', '.join(names)}")
        if not isinstance(asked["queue"], str):
            raise TypeError("queue must be the name of a queue")
        return asked

    def send(self, answer: Mapping[str, Any]) -> None:
        self.tell(**answer)

    async def answer_with(self, work: Callable[[], Mapping[str, Any]], example: str) -> None:
        try:
            self.send(await asyncio.to_thread(work))
        except StoreUnavailable as error:
            self.refuse(503, str(error), "try again once the store answers")
        except HexdagError as error:
            self.refuse(409, str(error), str(getattr(error, "fix", "") or ""))
        except KeyError as error:
            self.refuse(400, f"the request lacks {error}", example)
        except (ValueError, TypeError, RecursionError) as error:
            self.refuse(400, f"the request is not valid ({error})", example)


class _Cases(_QueueHandler):
    async def get(self) -> None:
        """List 50 cases of `?queue=NAME`, the newest first, with their ratings and tests. `&start=50` skips some, and
        `&only=` takes a state, `good`, `bad`, `unrated` or `fails_test`.

        gives   `cases`, `total`"""
        await self.answer_with(self._list, "/api/cases?queue=desk&only=bad&start=0")

    def _list(self) -> dict[str, Any]:
        asked = {name: self.get_query_argument(name) for name in self.request.query_arguments}
        page = self.open_queue(asked["queue"]).cases.page(only=asked.get("only", ""), start=int(asked.get("start", 0)))
        return {"cases": list(map(self.case_data, page.cases)), "total": page.total}


class _LoginHandler(_QueueHandler):
    """Also takes a name and a password, since a token changes with each start of the server.

    It takes no cookie, which a browser would also send for another site's form."""

    def initialize(self, access: Access, passwords: Passwords, **given: Any) -> None:  # type: ignore[override]
        super().initialize(**given)
        self.access = access
        self.passwords = passwords

    def identify(self) -> str | None:
        if (agent := super().identify()) is not None:
            return agent
        identity = self.access.identity({}, basic_user(self.request.headers.get("Authorization", ""), self.passwords))
        return None if identity is None else identity.agent


class _Add(_LoginHandler):
    async def post(self) -> None:
        """Add cases as `Queue.add` does: an object by key, or with `key` a list of records. It is safe to repeat.

        takes   `queue`, `cases`, `key`, `done`
        gives   `added`, `flagged`, `left_out`"""
        await self.answer_with(self._add, '{"queue": "desk", "cases": [{"id": 7, "text": "…"}], "key": "id"}')

    def _add(self) -> dict[str, Any]:
        asked = self.read_fields("queue", "cases", "key", "done")
        queue = self.open_queue(asked["queue"])
        if (damage := queue.feed.damage) is not None:  # a 503, so that the sender tries again after the repair
            raise StoreUnavailable(str(damage))
        try:
            keys = list(keyed_cases(asked["cases"], asked.get("key")))
            added = queue.add(asked["cases"], asked.get("key"), asked.get("done", False), by=self.agent)
        except SchemaError as error:  # the sender's fault, so a 400
            raise ValueError(str(error)) from None
        cases = queue.cases
        new = set(added)
        others = [key for key in keys if key not in new]
        flagged = [key for key in others if key in cases and cases[key].is_flagged]
        return {"added": added, "flagged": flagged, "left_out": [key for key in others if key not in cases]}


class _Retry(_QueueHandler):
    async def post(self) -> None:
        """Move the failed cases to the newest version. `items` chooses cases, also listening and cancelled ones.

        takes   `queue`, `items`
        gives   `retried`"""
        await self.answer_with(self._retry, '{"queue": "desk", "items": ["T2"]}')

    def _retry(self) -> dict[str, Any]:
        asked = self.read_fields("queue", "items")
        return {"retried": self.open_queue(asked["queue"]).retry(by=self.agent, items=asked.get("items"))}


class _Rate(_QueueHandler):
    async def post(self) -> None:
        """Rate a case `"good"` or `"bad"` as the person of the token. `null` removes its rating.

        takes   `queue`, `key`, `rating`, `note`, `expect`
        gives   `case`"""
        await self.answer_with(self._rate, '{"queue": "desk", "key": "T2", "rating": "bad", "note": "…"}')

    def _rate(self) -> dict[str, Any]:
        asked = dict(json.loads(self.body))
        queue = self.open_queue(str(asked["queue"]))
        key = asked["key"]
        queue.rate(key, asked["rating"], asked.get("note", ""), asked.get("expect"), by=self.agent, via=VIA)
        return {"case": self.case_data(queue.cases[key])}


class _MonitoringHandler(_LoginHandler):
    """Only reads figures, so it also takes the cookies of the dashboard."""

    def identify(self) -> str | None:
        if (agent := super().identify()) is not None:
            return agent
        user = None
        if self.settings.get("cookie_secret"):
            user = (self.get_signed_cookie("user", max_age_days=config.oauth_expiry) or b"").decode()
        cookies = {name: cookie.value for name, cookie in self.cookies.items()}
        if self.passwords and not self.passwords.accepts(user, cookies):
            user = None
        identity = self.access.identity({}, user, cookies)
        return None if identity is None else identity.agent

    def statuses(self) -> dict[str, Any]:
        """Return the status of the queue that the request names, or else of all that have not ended."""
        limit = self.get_query_argument("max_wait", None)
        max_wait = None if limit is None else parse_wait(limit, "max_wait")
        rows = self.lab.runs()
        names = [row.id for row in rows if row.cases is not None and row.status in GOING_ON]
        led = {row.id for row in rows if row.led}
        queues: list[QueueStatus] = []
        for name in self.get_query_arguments("queue") or names:
            queue = self.open_queue(name)
            queues.append(queue_status(queue.state, is_led=name in led, max_wait=max_wait, damage=queue.feed.damage))
        return {"ok": all(status["ok"] for status in queues), "queues": queues}


class _Health(_MonitoringHandler):
    async def get(self) -> None:
        """Report on `?queue=NAME` as `hexdag-lab health --json` does. `&max_wait=4h` limits waits. Without a name,
        `queues` has the report of each queue that has not ended.

        gives   `ok`, `problems`, `status`, `led`, `cases`, `longest_wait`, `polled_at`, `versions`, `failing_tools`"""
        await self.answer_with(self.statuses, "/api/health?queue=desk&max_wait=4h")

    def send(self, answer: Mapping[str, Any]) -> None:
        is_of_one = len(self.get_query_arguments("queue")) == 1
        super().send(answer["queues"][0] if is_of_one else answer)


class _Metrics(_MonitoringHandler):
    async def get(self) -> None:
        """The same for Prometheus.

        gives   [metrics](operations.md#watch) as text"""
        await self.answer_with(self.statuses, "/metrics?max_wait=4h")

    def send(self, answer: Mapping[str, Any]) -> None:
        self.set_header("Content-Type", metrics.CONTENT_TYPE)
        self.set_header("Cache-Control", "no-store")
        self.write(metrics.metrics_text(answer["queues"]))


def state_of(
    lab: Lab, agent: str, renewals: Renewals | None = None, *, made: CallCards | None = None
) -> dict[str, Any]:
    """All runs, the open proposals and questions, and the expired proposals that still fit, as an agent sees them."""
    made = {} if made is None else made
    rows, waiting = lab.runs(), lab.inbox()
    renewable = (renewals or Renewals()).of_lab(lab, rows)
    renewals_shown = [_with_whole_diff(expired(state, new, agent), state, new) for state, new in renewable]
    asking_runs = {handle.run_state.run: handle.run_state for handle in waiting if handle.kind == "question"}
    questions = {card["id"]: card for state in asking_runs.values() for card in open_questions(state, agent)}
    return {
        "agent": agent, "runs": [row._asdict() for row in rows],
        **({"expired": renewals_shown} if renewals_shown else {}),
        "inbox": [card_of(proposal, agent, made) for proposal in waiting if isinstance(proposal, ProposalHandle)],
        "questions": [questions[handle.id] for handle in waiting if handle.id in questions],
    }  # fmt: skip


def card_of(proposal: ProposalHandle, agent: str, made: CallCards) -> dict[str, Any]:
    """An open proposal as a card."""
    state = proposal.run_state
    if proposal.id in made and made[proposal.id][0] is state:
        return made[proposal.id][1]
    shown = shown_to(state, state.proposals[proposal.id], agent)
    card = _with_whole_diff(decision(state, shown, time.time(), agent), state, shown)
    if shown.is_answer and agent in state.seats and state.seats[agent].human:  # for the side bar; a picture is large
        card["finding"] = proposed_finding(RunView(state, reader_of(proposal)).seen_by(agent), shown.id)
    if moves := preview_of_proposal(RunView(state, reader_of(proposal)), shown):
        card["moves"] = moves
    if shown.call is not None:
        card["step"] = step_data(shown.call)
        (row,) = card["calls"]["rows"]
        view = RunView(state, reader_of(proposal))
        load_messages(row, view)
        row["so_far"] = case_so_far(view, shown)
        if row["group"] is not None:
            card["group"] = row["group"]
        card["editable"] = {} if why_not_editable(state, shown, agent) else editable_arguments(shown.call)
        if (earlier := shown.call.earlier) is not None:
            card["earlier"] = {"arguments": json.loads(earlier.arguments or "null"), "is_reworded": earlier.is_reworded}
        made[proposal.id] = state, card
    return card


def _with_whole_diff(card: dict[str, Any], state: RunState, proposal: Proposal) -> dict[str, Any]:
    """Programs read all of a change in `source`. What a screen shows beside the `steps` is in `code`."""
    return {**card, "live": True, "code": card["source"], "source": whole_diff(state, proposal)}


def tag_of(state: Mapping[str, Any]) -> str:
    """A digest of the state; it changes whenever the state does."""
    return hashlib.sha256(json.dumps(state, sort_keys=True).encode()).hexdigest()[:16]
