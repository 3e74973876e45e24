"""A question that a node asks people or agents, and which answers fit it.

Answers travel as JSON text. They are one of some options, or have the form of a JSON schema, or are plain text.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from typing import Any

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.limits import MOST_ANSWER
from hexdag_lab.core.base.wording import shortened

MOST_FAULTS = 5  #: that a refusal names
#: The options of a question about an action.
WAS_DONE, RUN_AGAIN, HAS_FAILED = "it was done", "run it again", "it failed"
#: The options if the lab has recorded the action as done. The three above are still taken.
KEEP_IT, DO_AGAIN = "keep it", "do it again"
KEEP_OR_REPEAT = "Keep it, or do it again?"


@record
class Ask:
    """What a node asks.

    options  to choose from: texts, numbers and booleans;  form  the JSON schema of an answer, as text
    to       who may answer; empty: all who may vote
    default  what counts if nobody has answered after `seconds`, as shown to people; None: it waits
    why      why it asks once more: what was wrong with the last answer
    key      the name that the node has given the question, if any
    item     in a map, the position or key of the item that asks;  needs_person  no agent may answer
    takes_result  an answer may also be {"it was done": the result of the action}
    step     the id of the tool call that it is about; `text` leaves out its arguments, which only people may read
    sent     the id of the try whose outcome is unknown. A model may repeat it in other words
    doubt    why that call is in doubt;  cause  identifies that. A node's questions with one cause share a card
    covers_all  whether the answer holds for all calls of its node with that cause, also for those still to come
    watcher  if the lab asks, and not the node: the agent that holds the nodes below it, and has failed with `error`
    is_about_done  whether it is about an action that the lab has recorded as done
    """

    text: str
    options: tuple[Any, ...] = ()
    form: str = ""
    to: tuple[str, ...] = ()
    default: str | None = None
    seconds: float | None = None
    why: str = ""
    key: str = ""
    item: Any = None
    needs_person: bool = False
    takes_result: bool = False
    step: str = ""
    sent: str = ""
    doubt: str = ""
    cause: str = ""
    covers_all: bool = False
    watcher: str = ""
    error: str = ""
    is_about_done: bool = False

    @property
    def accepted(self) -> tuple[Any, ...]:
        """The options, and the answers that it takes without offering them."""
        return (*self.options, WAS_DONE, RUN_AGAIN, HAS_FAILED) if self.is_about_done else self.options

    @property
    def result_option(self) -> str:
        """The option with which a person can give the result of an action; empty if there is none."""
        if not self.takes_result:
            return ""
        return KEEP_IT if self.is_about_done else WAS_DONE


@record
class Question:
    """A question in a run. Times are unix seconds.

    number   the seq of the event by which it was asked; another one if it is asked once more
    due      when its default counts;  silent  agents that have no answer, and why
    value    the answer as JSON text; None before, and if the default is used;  by  who has answered; empty before
    """

    id: str
    node: str
    ask: Ask
    at: float = 0.0
    number: int = 0
    due: float | None = None
    silent: tuple[tuple[str, str], ...] = ()
    value: str | None = None
    by: str = ""
    via: str = ""
    answered_at: float | None = None


def asks_for_repeat(answer: str | None) -> bool:
    """Whether an answer about an action, as JSON text, lets it run again."""
    return answer in (json.dumps(RUN_AGAIN), json.dumps(DO_AGAIN))


def same_question(one: Ask, other: Ask, *, any_text: bool = False) -> bool:
    """Whether an answer to one question also answers the other. Options and names may be in any order."""
    return (
        (any_text or one.text == other.text)
        and one.form == other.form
        and set(one.to) == set(other.to)
        and set(map(repr, one.options)) == set(map(repr, other.options))
    )


def find_repeated(
    ask: Ask, id_: str, earlier: Sequence[Question], *, used: Collection[int], start: int
) -> Question | None:
    """Return the earlier question that a scope repeats; None if it asks a new one.

    Their order does not identify questions: a node that continues from a checkpoint skips some, and a retry may ask
    something else. So they are matched by content, and the order only decides between equal ones.

    Args:
        id_: The id that the question gets if it is new.
        used: The numbers of the questions that this pass has repeated.
        start: The number of the last question before the checkpoint from which it continues.
    """
    if ask.key:
        keyed = [q for q in earlier if q.ask.key == ask.key or q.id == id_]  # earlier releases: by id
        same = [q for q in keyed if same_question(q.ask, ask)]
        unused = [q for q in keyed if q.number > start and q.number not in used]
        return next(iter(same or [q for q in unused if same_question(q.ask, ask, any_text=True)]), None)
    same = [q for q in earlier if not q.ask.key and same_question(q.ask, ask)]
    unused = [q for q in same if q.number not in used]
    if later := [q for q in unused if q.number > start]:
        return later[0]
    # A question at the top of the function is reached on every call, before those that follow the checkpoint.
    at_the_top = len(same) == 1 and all(number <= start for number in used)
    return unused[0] if unused and at_the_top else None


def misfit(ask: Ask, text: str) -> str:
    """Why an answer, as JSON text, does not fit a question; empty if it does."""
    if len(text) > MOST_ANSWER:
        return f"it has {len(text)} characters; the limit is {MOST_ANSWER}"
    try:
        value = json.loads(text)
    except (ValueError, RecursionError) as error:
        return f"it is not JSON: {error}"
    if ask.takes_result and isinstance(value, dict) and list(value) == [WAS_DONE]:
        return ""
    if ask.options:
        fits = any(type(option) is type(value) and option == value for option in ask.accepted)
        return "" if fits else f"{shortened(repr(value), 60)} is none of {', '.join(map(str, ask.options))}"
    if ask.form:
        return _misfit_of_form(json.loads(ask.form), value)
    if not isinstance(value, str):
        return f"it must be text, not {shortened(repr(value), 60)}"
    return "" if value.strip() else "it is empty"


def _misfit_of_form(schema: Any, value: Any) -> str:
    from jsonschema import Draft202012Validator  # slow to load, so the controller has a thread do it first
    from referencing import Registry

    checker = Draft202012Validator(schema, registry=Registry(), format_checker=Draft202012Validator.FORMAT_CHECKER)
    faults = [
        f"{'.'.join(map(str, error.absolute_path)) or 'it'}: {error.message}" for error in checker.iter_errors(value)
    ]
    return "; ".join(sorted(faults)[:MOST_FAULTS])


def chosen(ask: Ask, value: Any) -> Any:
    """An answer as people give it, as the value that it stands for: an option by its text, a form by its JSON."""
    if type(value) in (int, float) and str(value) in ask.options:  # NumPy numbers are offered as text
        return str(value)
    if not isinstance(value, str):
        return value
    if ask.options:
        exact = [option for option in ask.accepted if option == value or str(option) == value.strip()]
        alike = [option for option in ask.accepted if str(option).lower() == value.strip().lower()]
        return next(iter(exact or (alike if len(alike) == 1 else [])), value)
    if ask.form and json.loads(ask.form).get("type") != "string":
        try:
            return json.loads(value)
        except ValueError:
            return value
    return value
