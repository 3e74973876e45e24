"""Hides plumbing and old names from completion. They keep working.

A member is marked by `:meta private:` in its docstring, which also keeps it out of the manual.
"""

from __future__ import annotations


def public_names(value: object) -> list[str]:
    """Return the names that `dir` lists for an object, without those that are marked."""
    members = {name: getattr(type(value), name, None) for name in object.__dir__(value)}
    return [name for name, member in members.items() if ":meta private:" not in (member.__doc__ or "")]
