"""How long `improve` searches if `--experiments` and `--seconds` do not say it, or come too late."""

from __future__ import annotations

import argparse
from math import ceil

from hexdag_lab.core.studies.terms import StudyTerms, parent_of
from hexdag_lab.lab.file_support import built_in_names

ADD_AGAIN = "To search with your limits, add --again to this command."


def is_short_search(options: argparse.Namespace) -> bool:
    """Return whether somebody waits for built-in agents alone, and has set no limit."""
    built_in = set(options.named).intersection(built_in_names())
    are_built_in = options.agents is None or 0 < len(built_in) == len(options.agents)
    has_limit = options.experiments is not None or options.seconds is not None
    return are_built_in and options.wait and not options.detach and not has_limit


def asks_for_other_limits(options: argparse.Namespace, terms: StudyTerms) -> bool:
    """Return whether the command names a limit that the study which it continues does not have."""
    return options.experiments not in (None, terms.experiments) or options.seconds not in (None, terms.seconds)


def advice_on_limits(options: argparse.Namespace, terms: StudyTerms, *, is_open: bool) -> list[str]:
    """Return how to get the limits that were asked for. Each command ends a line, so that it is easy to copy."""
    if not is_open:  # after an approval, it cannot be extended
        return [ADD_AGAIN]
    run = parent_of(terms.id)
    flags = []
    if (experiments := (options.experiments or 0) - terms.experiments) > 0:
        flags.append(f"--experiments {experiments}")
    if (seconds := (options.seconds or 0) - terms.seconds) > 0:
        flags.append(f"--seconds {ceil(seconds)}")
    finish = f"To end it now: hexdag-lab finish-study {run}"
    if not flags:
        return [finish]
    return [f"To raise them: hexdag-lab extend-study {run} {' '.join(flags)}", finish]
