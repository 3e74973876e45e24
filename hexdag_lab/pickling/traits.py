"""`Traits`: what the lab must know about the clients and agents in packed code, without loading it."""

from __future__ import annotations

from typing import NamedTuple

from ..core.base.canon import canonical, digest
from ..core.dag.code.identity.clients.recipe import ClientRecipe
from ..core.dag.code.identity.full_digest import FullDigest


class Traits(NamedTuple):
    """Facts about some code. They are stored with it, so new fields need defaults.

    Attributes:
        keys: A digest of the keys that travel with its clients, which its own digest leaves out.
    """

    keys: str = ""


def find_traits(walk: FullDigest) -> Traits:
    """Return the traits of the code that a finished walk has seen."""
    keys = [key for part in walk.queue if type(part) is ClientRecipe for key in part.literal_keys()]
    return Traits(digest(canonical(keys)).hex())
