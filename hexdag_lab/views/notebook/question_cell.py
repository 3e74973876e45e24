"""The output of a question's cell: the agent's work, and then its answer."""

from __future__ import annotations

from hexdag_lab.lab import Run


def show_question(run: Run, name: str) -> None:
    """Display the question `name` of a run below the cell that is running. It does not wait for the answer."""
    print(f"{name} is asked; {name}.result() waits for its result, and {name}.explanation() gives its words")
