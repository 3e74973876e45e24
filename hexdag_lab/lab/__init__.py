"""What users call: labs, runs, proposals, studies and drafts. It also follows notebooks, and pulls changes."""

from .drafts.draft import SharedDraft
from .lab import Lab
from .proposal import ProposalHandle
from .queue import Queue
from .run import Run
from .study.experiment import Experiment
from .study.study import Study

__all__ = ["Experiment", "Lab", "ProposalHandle", "Queue", "Run", "SharedDraft", "Study"]
