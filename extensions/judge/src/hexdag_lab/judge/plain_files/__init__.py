"""Checks and studies of an ordinary notebook or script: `hx.check`, `hx.history` and `hx.improve`.

Begin with `check.py`, and follow it into `judging/first_stage.py`. `docs/architecture.md` follows one table
through the packages. They are arranged by job, and import only downwards:

- `reporting`, `study`: the report, and the graph of a file's study.
- `judging` makes the folds, and compares a file with its base.
- `fixes`, `checks`, `facts`: fixes, checks, and the facts that they use.
- `prompts`: the answers, rows and grader of a file that calls a model.
- `running` confines, traces and replays a file.
- `probes`: tests of a change for leaks.
- `rows`, `source`: tables and metrics; a file's text, project and bases.

For an edit, each version runs as it is, with false test labels, with other seeds if it has none, and on folds. The
file's history stores these results. It needs no leader, because nobody votes on a fact.

A file that calls a model is analysed in replays of its recorded answers, which cost nothing. Its grader is whatever
sees other values under false labels. Its study runs the whole file, which is safe because only the words of some
strings may change. In a graph, the rows' texts stay out of the journal, and are looked up on demand
(`lab/scored_rows`).
"""
