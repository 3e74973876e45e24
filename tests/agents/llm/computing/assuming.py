"""A scripted analyst whose answers have the assumption `refunds`."""

import re

from .kit import APPROVE, python

REFUNDS = "Are refunds subtracted?"


def assume(prompt):
    """Answer "Take <10>" with 10 if refunds are subtracted, and with 11 if not."""
    if "Question: Take" not in prompt:
        return APPROVE  # it votes on a decision
    base, options, question = re.findall(r"Take <(\d+)(?: of (.*?))?(?: if (.*?))?>", prompt)[0]
    if "I have tried" in prompt:
        return "That is all."
    name = re.findall(r"def (\w+)\([\w, ]*\):", prompt)[-1]
    options = options or "'subtracted', 'ignored'"
    alias = f"Refunds = Annotated[Literal[{options}], {question or REFUNDS!r}]"
    function = (
        f"def {name}(sales, refunds: Refunds = 'subtracted'):\n    return sales + {base} + (refunds != 'subtracted')"
    )
    return python(f"{alias}\n{function}\nprint('I have', 'tried')")
