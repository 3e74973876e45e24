"""A conversation as HTML without a script, for `run.conversation()` in a cell. Every text is escaped."""

from __future__ import annotations

from collections.abc import Iterator
from html import escape

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.runtime.publish.conversations.conversation import (
    ConversationTurn,
    RecordedConversation,
    changed_texts,
    in_reading_order,
    unframed,
)
from hexdag_lab.views.model.conversation import INLINE_IMAGE, PAGE
from hexdag_lab.views.model.steps import MAX_TEXT, shown_step

from .finding import words_html
from .verdict_card import FRAME, fold_html

#: A reversed column starts at its end, so the latest step is in sight without a script.
_SCROLLER = "display:flex;flex-direction:column-reverse;max-height:460px;overflow:auto"
_TEXT = "margin:2px 0;white-space:pre-wrap;overflow-wrap:anywhere;font-size:12px"
_CODE = f"{_TEXT};padding:6px 10px;border-radius:6px;background:#8881"
_NOTE = "margin:6px 0;padding-left:8px;border-left:3px solid #d99a00"


def conversation_html(conversation: RecordedConversation) -> str:
    turns = [turn for _, turn in in_reading_order(conversation.turns)]
    rows = [_turn_html(turn) for turn in turns[:PAGE]]
    if (left_out := len(turns) - 2 * PAGE) > 0:
        rows.append(_dim(f"{left_out:,} turns are left out. print() shows all."))
    rows += map(_turn_html, turns[PAGE:][-PAGE:])
    if not turns:
        rows.append(_dim("No call of a model or a tool is recorded."))
    if conversation.error:
        rows.append(_pre(f"Failed: {conversation.error}"))
    totals = str(conversation.totals) if conversation.totals.calls else ""
    heading = f"<b>{_escaped(conversation.title)}</b>{_dim(totals)}{''.join(map(_dim, conversation.notes))}"
    thread = f'<div style="{_SCROLLER}" tabindex="0"><div>{"".join(rows)}</div></div>'
    # MathJax would read the text between two prices as a formula.
    return f'<div class="tex2jax_ignore mathjax_ignore" style="{FRAME}">{heading}{thread}</div>'


def _turn_html(turn: ConversationTurn) -> str:
    body = "".join(_blocks_of(turn))
    return body and f'<div style="margin:8px 0 8px {16 * turn.depth}px">{body}</div>'


def _blocks_of(turn: ConversationTurn) -> Iterator[str]:
    if turn.warning:
        yield f"<div><b>⚠ {_escaped(turn.warning)}</b></div>"
    if turn.role in ("speaker", "system"):
        yield f"<b>{_escaped(turn.name)}</b>{_dim(' · '.join(turn.notes))}"
        yield turn.text and fold_html("System prompt", _pre(turn.text))
    elif turn.is_lab_prompt:
        yield fold_html("The lab's prompt", _pre(unframed(turn.text)))
        for text in turn.passes_on:
            yield f'<div style="{_NOTE}"><b>{_escaped(text.by)}</b> {text.verb}{words_html(_excerpt(text.text))}</div>'
    elif turn.role in ("tool", "action", "result"):
        yield from _call_blocks(turn)
    elif turn.text or turn.thinking or turn.error or turn.result:
        yield _dim(" · ".join([turn.role, *turn.notes]))
        yield turn.thinking and fold_html("Thinking", _pre(turn.thinking))
        yield words_html(_excerpt(turn.text))
        yield _pre(turn.result or "") + _pre(turn.error and f"✕ {turn.error}")
    for image in filter(INLINE_IMAGE.match, turn.images):
        yield f'<img src="{escape(image)}" alt="A picture" style="max-width:100%;max-height:260px">'


def _call_blocks(turn: ConversationTurn) -> Iterator[str]:
    step = shown_step(turn, _excerpt)
    yield f'<b>{escape(step["title"])}</b> <span style="opacity:0.75">{escape(step["about"])}</span>'
    yield _pre(step["code"], _CODE)
    yield from (_pre(f"{name}: {text}", _CODE) for name, text in step["arguments"])
    yield from (_dim(f"{name} was proposed as {proposed}") for name, proposed, _ in changed_texts(turn))
    yield _pre(step["output"])
    yield step["value"] and _dim("The function returns") + _pre(step["value"])
    yield _pre(step["error"] and f"✕ {step['error']}")


def _excerpt(text: str) -> str:
    return safe(text if len(text) <= MAX_TEXT else f"{text[:MAX_TEXT]}…")


def _escaped(text: str) -> str:
    return escape(_excerpt(text))


def _pre(text: str, style: str = _TEXT) -> str:
    return text and f'<pre style="{style}">{_escaped(text)}</pre>'


def _dim(text: str) -> str:
    return text and f'<div style="opacity:0.75;font-size:12px">{_escaped(text)}</div>'
