"""The judge of files: it checks and improves an ordinary notebook or script, without a graph.

No module of the workbench imports it; `parts.py` lists what the workbench loads on demand.
Begin with `plain_files`, which runs a file and looks for faults. `file_changes` keeps the file's history, and
`built_in_agents` propose edits to it. `views`, `widgets` and `cli` show all this.

A word that names a class, such as `Deal` or `Start`, is explained there. These words also have a sense of their own:

- clock: the number of an event in a traced run. A fit at 3 comes before a prediction at 5.
- fit: in a study, one run of the user's program on one deal, such as that for fold 1. In a trace, one call such as
  `model.fit(X, y)`.
- mark: one row's term in the score of a file that calls a model: 1 if `answer == label`, and otherwise 0.
- region: a text that an agent may change: a cell, a block of a script, or a module.
- replay: a further run in which recorded values stand in for the outside: `read_csv` returns the recorded table, and a
  model its recorded answer.
- rival: another model or prompt that the same file scores, such as a forest beside a logistic regression.
- side: the training rows or the test rows of a score. In a comparison, one of the two versions.
- site: a place in the user's code, such as the call `model.predict(X_test)`. For the feature finder, a statement above
  which new columns can go.
- turn: one iteration of a loop, such as that for `"forest"` in `for name in models`.
- twin: a counterpart: a path's private copy, a feature that is the label in another form, or the new model's copy of a
  statement.
- use: a call that predicts or transforms, such as `scaler.transform(X_test)`. In a history, one scoring of the test
  rows.
"""

import sys

from hexdag_lab.core.base.errors import HexdagError

__version__ = "0.12.0"
_workbench_version = sys.modules["hexdag_lab"].__version__  # an import would go up, to the public names

# The judge uses the workbench's inner modules, which change from one release to the next.
if _workbench_version != __version__:
    raise HexdagError(
        f"hexdag-lab-judge {__version__} does not fit hexdag-lab {_workbench_version}; "
        "install both from one clone: pip install . ./extensions/judge"
    )
