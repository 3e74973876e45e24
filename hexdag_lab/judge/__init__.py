"""The judge of files: it checks and improves an ordinary notebook or script, without a graph.

Nothing on the main way (nodes, queues, approvals and tested changes) imports it. Begin with `plain_files`, which runs a
file and looks for faults. `file_changes` keeps the file's history, and `built_in_agents` propose edits to it.

"Words in the code" in `docs/judge/architecture.md` defines the judge's own terms, such as deal, fit, replay and site.
"""
