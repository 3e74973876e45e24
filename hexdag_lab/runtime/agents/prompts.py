"""A queue's bad cases, the prompts of its stages, and the change that gives them new texts."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine.queues.watches import cases_gone_wrong
from hexdag_lab.core.studies.node_prompts import sentences_of, with_prompts
from hexdag_lab.core.studies.prompt_template import MARK, PromptTemplate, flattened, style_of
from hexdag_lab.model_calls.formats.format import ChatMessage
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.publish.call_context import conversation_in, is_private_stage
from hexdag_lab.runtime.publish.cases import Case
from hexdag_lab.runtime.publish.run_view import RunView

SAMPLED_CASES = 12  #: of the bad ones and of the newest, whose requests show which strings are prompts


class BadCase(NamedTuple):
    """A case that is rated bad, or makes the newest version "worse".

    `conversations` has the messages of each stage that the agent reads."""

    key: str
    note: str
    expect: dict[str, Any]
    conversations: dict[str, list[ChatMessage]]


def read_bad_cases(view: RunView, agent: str) -> list[BadCase]:
    patterns = view.state.seats[agent].reads
    bad_cases = []
    for case in find_bad_cases(view):
        stages = [stage for stage in case.stages if any(fnmatchcase(stage, pattern) for pattern in patterns)]
        conversations = {stage: conversation_in(case, stage) for stage in stages if not is_private_stage(case, stage)}
        if not conversations:
            continue
        if case.rating is not None and case.rating.value == "bad":
            bad_cases.append(BadCase(case.key, case.rating.note, case.rating.expect, conversations))
        else:
            bad_cases.append(BadCase(case.key, why_wrong(case), {}, conversations))
    return bad_cases


def why_wrong(case: Case) -> str:
    """Say how a case went wrong. Errors and the reasons of tests may quote stages that the reader may not see."""
    facts = case.row.facts
    how = [f"it fails the test {name}" for name, passed in case.tests.items() if passed is False]
    if facts.has_own_failure:
        how.append("it has failed")
    if facts.is_overruled:
        how.append("a person has rejected or corrected one of its calls")
    return "; ".join(how)


def find_bad_cases(view: RunView) -> list[Case]:
    """Return the cases that make the newest version "worse", and then those that are rated bad, the newest first."""
    if view.state.queue is None:
        return []
    wrong = cases_gone_wrong(view.state)
    rated = view.cases.page(only="bad", size=len(view.state.queue.ratings)).cases
    return [*(view.cases[key] for key in wrong), *(case for case in rated if case.key not in wrong)]


def find_prompts(view: RunView, stages: Collection[str]) -> dict[str, str]:
    """Return the strings that some stages send to models, by name. A query or an address is not among them."""
    if view.state.queue is None:
        return {}
    cases = find_bad_cases(view)[:SAMPLED_CASES] + view.cases.page(only="done", size=SAMPLED_CASES).cases
    prompts: dict[str, str] = {}
    for stage in stages:
        sent = {name for case in cases for name in _sent_names(view, case, stage)}
        for name, text in sentences_of(view.dag.nodes[stage]).items():
            if name in sent and text not in prompts.values():
                prompts[f"{stage}:{name}" if name in prompts else name] = text
    return prompts


def _sent_names(view: RunView, case: Case, stage: str) -> list[str]:
    """Go by the case's own version, since the newest prompt may not have been sent yet."""
    if case.version is None or stage not in case.stages:
        return []
    conversation = conversation_in(case, stage)
    messages = [message["content"] for message in conversation if message["role"] not in ("assistant", "tool")]
    sent = flattened(" ".join(messages))
    sentences = sentences_of(view.versions[case.version - 1].dag.nodes[stage])
    return [name for name, text in sentences.items() if PromptTemplate.parse(text, style_of(text, "")).is_in(sent)]


def change_prompts(view: RunView, shipping: Shipping, known: Mapping[str, str], new: Mapping[str, str]) -> Changeset:
    """Return the change that gives `known` prompts `new` texts, in all nodes that have them. Raises `SchemaError`."""
    for name, text in new.items():
        if name not in known:
            choice = f"choose from {listed(list(known))}" if known else "a queue knows them once a case has sent them"
            raise SchemaError(f"there is no prompt {name!r}; {choice}")
        _check_text(name, known[name], text)
    # The line end after a piece of an f-string is easily lost, so the white space around a text stays.
    texts = {known[name]: known[name].replace(known[name].strip(), text.strip()) for name, text in new.items()}
    texts = {old: text for old, text in texts.items() if text != old}
    change = Changeset.on(view.dag)
    for node, spec in view.dag.nodes.items():
        if own := {old: texts[old] for old in sentences_of(spec).values() if old in texts}:
            edited = with_prompts(spec, own).shipped(shipping.with_texts(spec, own))
            change = change.replace_node(node, edited, running="finish_old", finished="rerun")
    return change


def _check_text(name: str, old: str, new: object) -> None:
    """Raises unless the new prompt is a text with the old placeholders. A new one would fail, or read attributes."""
    if not isinstance(new, str) or not new.strip() or MARK in new:
        raise SchemaError(f"the prompt {name} must be a text that is not empty")
    style = style_of(old, "")
    placeholders = set(PromptTemplate.parse(old, style).placeholders)
    if not placeholders:
        return
    if style_of(new, "") != style or set(PromptTemplate.parse(new, style).placeholders) != placeholders:
        braces = ", and write any other brace twice" if style == "format" else ""
        raise SchemaError(f"the code fills {listed(sorted(placeholders))} into {name}; keep exactly these{braces}")
