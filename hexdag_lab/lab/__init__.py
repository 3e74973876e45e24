"""The facade: labs, runs and proposals as people use them. Sugar; it decides nothing."""

from .drafts.draft import SharedDraft
from .lab import Lab
from .proposal import ProposalHandle
from .run import Run
from .study.experiment import Experiment
from .study.study import Study

__all__ = ["Experiment", "Lab", "ProposalHandle", "Run", "SharedDraft", "Study"]
