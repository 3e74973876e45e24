"""What users call: labs, runs, proposals, studies and drafts. It also follows notebooks, and pulls changes.

Begin with `lab`, and then read `run` or `queue`. These classes send commands to the controller and read the published
state; the rules are in `core.machine`.
"""

from .drafts.draft import SharedDraft
from .lab import Lab
from .proposal import ProposalHandle
from .queue import Queue
from .run import Run
from .study.experiment import Experiment
from .study.study import Study

__all__ = ["Experiment", "Lab", "ProposalHandle", "Queue", "Run", "SharedDraft", "Study"]
