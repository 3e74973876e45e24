"""What the programs share: a file in which tools note what they have done."""

from pathlib import Path

WAIT = 120


def note(line):
    with Path("done.log").open("a") as file:
        file.write(f"{line}\n")
    return line


def noted():
    """Return what was done since the last look."""
    log = Path("done.log")
    log.touch()
    lines = log.read_text().splitlines()
    log.unlink()
    return sorted(lines)


def outcome(run, node):
    """Return the result of a node that should need nobody."""
    return run.wait_for_inbox(WAIT) or run.wait(WAIT)[node]
