"""Studies. Each is journaled as an unlisted run, whose experiments run beside its graph as trials do.

The terms are a proposal, which starts the study (`opening.open_study`). Each experiment is checked against them
(`scope.overstep`). It creates no version, so its cost does not grow with their number. Its nodes run in the sandbox,
and their results stay unsigned. At the end, the holdout is scored, and the run gets a proposal (`ending.conclude`).
Applying that signs the results (`opening.reuse_study_results`).

Begin with `state`, and then read `experiments`.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
