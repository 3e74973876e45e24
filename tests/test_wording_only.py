"""`.ci/wording-only` passes a change of comments and docstrings, and names the place of each change of code."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parents[1] / ".ci" / "wording-only"
SOURCE = '''"""A module."""
from shop import basket, total

def price(count):
    """Return the price."""
    label = f"{count} pieces"  # for the receipt
    return total(count, 1), label
'''


class Repository:
    """A repository whose first commit has `SOURCE` in prices.py."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.file = home / "prices.py"
        self.git("init")
        self.file.write_text(SOURCE)
        self.commit()

    def git(self, *words: str) -> None:
        settings = ["-c", "user.name=Ada", "-c", "user.email=ada@example.org", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *settings, *words], cwd=self.home, check=True, capture_output=True)

    def commit(self) -> None:
        self.git("add", "--all")
        self.git("commit", "--message", "Change")

    def replace(self, old: str, new: str) -> None:
        self.file.write_text(self.file.read_text().replace(old, new))

    def check(self, *words: str) -> tuple[int, list[str]]:
        """Return the exit code, and the report without its last line, which has the counts."""
        command = [sys.executable, "-S", SCRIPT, *words]
        done = subprocess.run(command, cwd=self.home, capture_output=True, text=True, check=False)
        return done.returncode, [line.strip() for line in (done.stdout + done.stderr).splitlines()[:-1]]


@pytest.fixture
def repository(tmp_path: Path) -> Repository:
    return Repository(tmp_path)


def test_comments_and_docstrings_are_no_code(repository: Repository) -> None:
    repository.replace("A module.", "Prices.\n\nOf a shop.\n")
    repository.replace('    """Return the price."""\n', "")
    repository.replace("for the receipt", "is printed")
    assert repository.check() == (0, [])


@pytest.mark.parametrize(
    ("old", "new", "difference"),
    [
        ("count, 1", "count, True", "prices.py:7: 1 -> True"),
        ("count, 1", "count", "prices.py:7: total(count, 1) -> total(count)"),
        ("{count}", "{basket}", "prices.py:6: count -> basket"),
        ("    return", "    count += 1\n    return", "prices.py:7: added: count += 1"),
        ("count):", "count:", "prices.py:4: cannot be parsed: '(' was never closed"),
    ],
)
def test_changed_code_is_named_with_its_line(repository: Repository, old: str, new: str, difference: str) -> None:
    repository.replace(old, new)
    assert repository.check() == (1, ["Changed code:", difference])


def test_changed_strings_and_other_files_are_listed_apart(repository: Repository) -> None:
    repository.replace("pieces", "items")
    (repository.home / "README.md").write_text("Prices")
    repository.commit()
    string = "prices.py:6: f'{count} pieces' -> f'{count} items'"
    assert repository.check("HEAD") == (0, ["Not compared:", "README.md", "Changed strings:", string])


def test_only_the_given_renames_are_accepted(repository: Repository) -> None:
    repository.replace("basket, total", "total, basket")
    repository.replace("total", "amount")
    repository.git("mv", "prices.py", "costs.py")
    repository.commit()
    renames = ["--renamed", "total=amount", "--renamed", "prices=costs"]
    assert repository.check("HEAD", *renames) == (0, [])
    assert repository.check("HEAD", *renames[:2]) == (1, ["Changed code:", "costs.py:1: moved from prices.py"])
    assert repository.check("HEAD", *renames[2:])[1][1:] == [
        "costs.py:2: removed: import shop.total",
        "costs.py:2: added: import shop.amount",
        "costs.py:7: total -> amount",
    ]


def test_a_range_has_the_changes_of_all_its_commits(repository: Repository) -> None:
    repository.replace("count, 1", "count, 2")
    repository.commit()
    repository.replace("A module.", "Prices.")
    repository.commit()
    assert repository.check("HEAD") == (0, [])
    assert repository.check("HEAD~2..") == (1, ["Changed code:", "prices.py:7: 1 -> 2"])
