"""The first screen of the README says what she gets, and no picture is kept that no page shows."""

from __future__ import annotations

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text("utf-8")


def test_the_first_screen_has_the_promise_both_commands_and_one_picture() -> None:
    first_screen = README.partition("\n## ")[0]
    wanted = ("score", "edit", "Agents", "history", "Dask", "vote", "Panel", "\nmake demo ", "\nmake test ")
    assert [word for word in wanted if word not in first_screen] == []
    assert re.findall(r"!\[.*\]\((.*)\)", first_screen) == ["docs/images/check.png"]


def test_every_picture_is_on_a_page() -> None:
    pages = README + "".join(page.read_text("utf-8") for page in ROOT.glob("docs/*.md"))
    assert [image.name for image in ROOT.glob("docs/images/*") if f"images/{image.name})" not in pages] == []
