"""`Variant`: how a further run differs from the user's own. `Suspicion`: a mistake that only such a run can show."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, NamedTuple

from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.plain_files.rows.labels import RowNumbers
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite


class Variant(NamedTuple):
    """A further run of the user's file. Without arguments, it repeats the first.

    Attributes:
        cells: All its cells by position, or a script as the cell 1; None for the unchanged ones.
        modules: Other texts for the user's modules, by their path from the file's folder.
        seed: For the global generators that the user has not seeded; None for that of the first run.
        purpose: A "version" is any other code, whose score is chosen afresh. A "fix" computes the file's scores in the
            same order, and is about the same one as the report. So is a "score", which runs nothing else. Its only
            finding is a warning, if it predicts other classes for the same labels.
        fitted_on: The transformers at these places are fitted only on some of the rows that they get.
        settings: Other contents for the user's configuration files, by their absolute path.
    """

    cells: Mapping[int, str] | None = None
    modules: Mapping[str, str] = {}
    seed: int | None = None
    purpose: Literal["version", "fix", "score"] = "version"
    fitted_on: Mapping[Place, RowNumbers] = {}
    settings: Mapping[str, bytes] = {}


class Suspicion(NamedTuple):
    """Something that is a mistake if it changes the score.

    Attributes:
        pending: What is known without a further run.
        cleared: The finding if the score stays.
        confirmed: The finding if it changes.
        variant: The run that decides; None if that is the user's file with a seed in the `sites`.
        sites: The calls that lack a `random_state`.
    """

    pending: Finding
    cleared: Finding
    confirmed: Finding
    variant: Variant | None = None
    sites: tuple[CallSite, ...] = ()
