"""The store's record of the notebook that follows a run. `lab/notebook/follower.py` writes it."""

from __future__ import annotations

import json
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema


class Follower(NamedTuple):
    """The record of a claim. `saved`: the notebook was a file when the claim was made."""

    claim: str
    notebook: str
    process: str
    saved: bool

    @classmethod
    def loads(cls, data: bytes) -> Follower | None:
        """Read a record. Earlier releases wrote only a name, which gives None."""
        try:
            return cls(**json.loads(data))
        except ValueError, TypeError:
            return None

    @property
    def renamed(self) -> bool:
        """Whether the notebook's file is gone since."""
        return self.saved and not Path(self.notebook).exists()

    def dumps(self) -> bytes:
        """Return the record as the store keeps it."""
        return json.dumps(self._asdict()).encode()


async def following_notebook(store: Store, run_id: str) -> str:
    """Return the notebook whose kernel follows a run; "" if none does."""
    found = await store.get(store_schema.follower(run_id))
    follower = None if found is None else Follower.loads(found.data)
    if follower is None or await store.holder(store_schema.following(follower.claim)) is None:
        return ""
    return follower.notebook
