"""Shorter demos, for tests of one part: `python -m extensions.judge.tests.demo.shortened WAY demo …`."""

from __future__ import annotations

import sys
from pathlib import Path

from hexdag_lab.cli import main
from hexdag_lab.judge.cli import demo_story, demo_study


def fix_at_once(lab: object, file: Path, *_: object, **__: object) -> bool:
    """Stands in for the check and its fix."""
    file.write_text(file.read_text("utf-8").replace("fit_transform(X_test)", "transform(X_test)"), "utf-8")
    return True


if __name__ == "__main__":
    way, *arguments = sys.argv[1:]
    if way == "no-check":
        demo_story.check_and_fix = fix_at_once
    else:
        demo_study.EXPERIMENTS = 1
    sys.exit(main(arguments))
