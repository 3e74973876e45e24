"""`python_source`: the only operation with which an agent can propose code. It has a high risk: a person always votes.

It is not in a catalog unless you add it: `hx.Catalog(fit, hx.python_source)`.
"""

from __future__ import annotations

import ast
from hashlib import sha256

from pydantic import BaseModel, ConfigDict, Field, model_validator

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.limits import MOST_SOURCE
from hexdag_lab.core.dag.catalog import HIGH, Operation
from hexdag_lab.core.dag.code.proposed_text.parsing import ENTRY, checked_tree
from hexdag_lab.worker import source as worker


class Source(BaseModel):
    """A text of Python; its hash is made here, and nobody can give another one."""

    model_config = ConfigDict(extra="forbid")

    source: str = Field(
        max_length=MOST_SOURCE, description="Python that defines run(...); its parameters are the nodes it comes after"
    )
    digest: str = Field("", max_length=64, description="leave it out")

    @model_validator(mode="after")
    def _checked(self) -> Source:
        try:
            tree = checked_tree(self.source)
        except SchemaError as error:
            raise ValueError(str(error)) from error
        if not any(isinstance(node, ast.FunctionDef) and node.name == ENTRY for node in tree.body):
            raise ValueError(f"the source does not define a function {ENTRY}(…)")
        found = sha256(self.source.encode()).hexdigest()
        if self.digest not in ("", found):
            raise ValueError(f"the SHA-256 of this source is {found}; leave out digest")
        self.digest = found
        return self


python_source = Operation(worker.python_source, "python_source", params=Source, risk=HIGH)
