"""Why a change of a node does not reach the file."""

from __future__ import annotations


class MergeConflict(Exception):
    """The file and the run disagree, and a person has to choose. Nothing is written."""


class Unwritable(Exception):
    """The change has no text, or no place in the file. The node stays as it is, and the others are written."""
