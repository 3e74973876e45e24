"""`question`: a node that is nothing but a question to people or agents."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import cut_with_count
from hexdag_lab.core.dag.code.signature.models import is_model
from hexdag_lab.core.dag.node import NodeSpec

from .context import context
from .question_values import LONGEST, LONGEST_VALUE, NOT_GIVEN, Asking, names_of


def question(
    name: str, text: str, options: Any = None, *, to: Any = None, form: Any = None, default: Any = NOT_GIVEN,
    seconds: float | None = None, **node: Any,
) -> NodeSpec:  # fmt: skip
    """Create a node that only asks a question. Its result is the answer.

    Args:
        name: The node's name.
        text: The question. `{draft}` in it shows the result of the upstream `draft`.
        options: The answers to choose from, as for `RunContext.question`.
        to: Who may answer. Defaults to everybody who may vote.
        form: Instead of `options`, a pydantic model that the answer has to fit.
        default: The answer if nobody has answered after `seconds`.
        seconds: The time after which `default` is used.
        **node: Further fields of `NodeSpec`.

    Returns:
        The node's spec.

    Raises:
        SchemaError: If the arguments cannot be combined, or `form` is not a pydantic model.

    Example:
        >>> hx.question("ok", "Publish {draft}?", ["yes", "no"]).after("draft")
    """
    Asking.of(text, options, to, form, default, seconds)  # raises an error for arguments that cannot be combined
    if form is not None and not is_model(form):
        raise SchemaError(f"{name}: form must be a pydantic model, not {form!r}; hx.context().question takes any type")
    asked: dict[str, Any] = {"text": text, "to": list(names_of(to)), "seconds": seconds}
    asked |= {} if options is None else {"options": options if isinstance(options, Mapping) else list(options)}
    asked |= {} if default is NOT_GIVEN else {"default": default}
    return NodeSpec(name, _asks, params={"question": asked}, out_model=form, version="question 1", **node)


def _asks(question: Mapping[str, Any], **results: Any) -> Any:
    """The function of a question node: fills upstream results into the text, asks, and returns the answer."""
    text = str(question["text"])
    places = sum(text.count(f"{{{name}}}") for name in results)
    room = (LONGEST - len(text)) // max(1, places)  # for each result, so that the end of the question stays
    for name, value in results.items():
        text = text.replace(f"{{{name}}}", cut_with_count(str(value), max(room, LONGEST_VALUE)))
    ctx = context()
    return ctx.question(
        text, question.get("options"), to=question["to"] or None, form=ctx.returns,
        default=question.get("default", NOT_GIVEN), seconds=question["seconds"],
    )  # fmt: skip
