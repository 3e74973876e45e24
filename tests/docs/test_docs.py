"""The documentation tells the truth: links lead somewhere, names exist, tables are the code's, programs run as printed.

In a page of the manual (in docs) each section, from one `##` to the next, is a program by itself, so that a reader
can begin anywhere. Its ```python blocks run in order in one namespace, in an empty folder; a block that begins with
`# file: NAME` is written to that file instead. ```python cell blocks are the cells of `notebook.ipynb`. README.md is
one program. ```sh run is a command that must succeed, ```sh background one that is started (and awaited, if it names a
`--port`) and ended with the page. What cannot be run says why in its fence: ```sh shown: needs another host. A ```text
block right after a program or a command is what it prints, "…" standing for anything.
"""

from __future__ import annotations

import ast
import importlib
import itertools
import re
import runpy
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import nbformat
import pytest

from tests.docs.programs import NOTEBOOK, ROOT, run

BENCHMARKS = ROOT / "tests" / "benchmarks" / "README.md"
JUDGE = ROOT / "extensions" / "judge"
JUDGE_BENCHMARKS = JUDGE / "docs" / "benchmarks.md"  #: like `BENCHMARKS`, it has no limit of words
JUDGE_MANUAL = sorted((JUDGE / "docs").glob("*.md"))
MANUAL = [*sorted((ROOT / "docs").rglob("*.md")), *JUDGE_MANUAL]
PAGES = sorted([*ROOT.glob("*.md"), *JUDGE.glob("*.md"), BENCHMARKS, *MANUAL])
RUNNABLE = [ROOT / "README.md", *(page for page in MANUAL if "```python" in page.read_text("utf-8"))]
#: these take long, as pages go
LONG = {"check.md", "clusters.md", "quickstart.md", "service.md", "stores.md", "studies.md"}
#: Words, as `wc -w` counts them. The first week is a part of the manual, with a limit of its own to keep it a guide.
MAX_WORDS = {"manual": 72_000, "first week": 19_000, "judge": 9_994, "changelog": 3_500, "readme": 1_200}
ARCHITECTURE = ROOT / "docs" / "architecture.md"
JUDGE_ARCHITECTURE = JUDGE / "docs" / "architecture.md"
NAMED = [ARCHITECTURE, JUDGE_ARCHITECTURE, ROOT / "CONTRIBUTING.md", ROOT / "tests" / "README.md"]


def name(page: Path) -> str:
    return page.relative_to(ROOT).as_posix()


# -- links


def prose(page: Path) -> str:
    """A page without its blocks of code."""
    return re.sub(r"(?ms)^```.*?^```", "", page.read_text("utf-8"))


def anchors(page: Path) -> set[str]:
    """The anchors of a page's headings, as forges make them."""
    heads = re.findall(r"(?m)^#+ (.+)$", prose(page))
    return {re.sub(r"[^\w\- ]", "", head.strip().lower()).replace(" ", "-") for head in heads}


@pytest.mark.parametrize("page", PAGES, ids=name)
def test_links_lead_somewhere(page: Path) -> None:
    broken = []
    for target in re.findall(r"\]\(([^)\s]+)\)", prose(page)):
        path, _, anchor = target.partition("#")
        if "://" in path:
            continue
        file = (page.parent / path).resolve() if path else page
        if not file.exists() or (anchor and anchor not in anchors(file)):
            broken.append(target)
    assert broken == []


def test_the_map_leads_to_every_page() -> None:
    index = (ROOT / "docs" / "index.md").read_text("utf-8")
    pages = [p.relative_to(ROOT / "docs").as_posix() for p in PAGES if p.is_relative_to(ROOT / "docs")]
    assert [p for p in pages if p != "index.md" and f"]({p})" not in index] == []


def test_the_readme_of_the_judge_leads_to_each_of_its_pages() -> None:
    readme = (JUDGE / "README.md").read_text("utf-8")
    assert [page.name for page in JUDGE_MANUAL if f"](docs/{page.name})" not in readme] == []


def test_the_manual_sends_its_users_to_the_judge_once() -> None:
    pages = set((ROOT / "docs").glob("*.md")) - {ARCHITECTURE}
    assert [page.name for page in pages for _ in re.findall(r"\]\(\S*extensions/judge", prose(page))] == ["index.md"]


def first_week_pages() -> set[str]:
    index = (ROOT / "docs" / "index.md").read_text("utf-8")
    section = index.partition("## Your first week")[2].partition("\n## ")[0]
    return set(re.findall(r"\]\(([\w-]+\.md)\)", section))


@pytest.mark.parametrize("part", MAX_WORDS)
def test_the_manual_keeps_to_its_limit_of_words(part: str) -> None:
    pages = {
        "manual": [page for page in MANUAL if page not in JUDGE_MANUAL],
        "first week": [ROOT / "docs" / page for page in first_week_pages()],
        "judge": [page for page in JUDGE_MANUAL if page != JUDGE_BENCHMARKS],
        "changelog": [ROOT / "CHANGELOG.md"],
        "readme": [ROOT / "README.md"],
    }[part]
    words = sum(len(page.read_text("utf-8").split()) for page in pages)
    fix = "cut what stands twice, or move a rare rule into a docstring; see docs/writing.md"
    assert 0 < words <= MAX_WORDS[part], fix


@pytest.mark.parametrize("page", MANUAL, ids=name)
def test_no_table_calls_a_situation_a_case(page: Path) -> None:
    """A case is what a queue handles."""
    assert re.findall(r"(?m)^\| case \|.*\n\| ---", prose(page)) == []


# -- tables and names


def test_tables_that_pages_share_with_the_code_are_the_same() -> None:
    script = runpy.run_path(str(ROOT / "docs" / "scripts" / "make_tables.py"))
    assert {"architecture.md", "errors.md"} < script["PAGES"].keys()
    for page, tables in script["PAGES"].items():
        written = script["section"]((ROOT / "docs" / page).read_text("utf-8"))
        assert written == tables(), f"{page} is outdated; run: python docs/scripts/make_tables.py --write"


def test_benchmarks_find_the_place_of_their_tables() -> None:
    page = "".join(file.read_text("utf-8") for file in (ROOT / "docs" / "benchmarks.md", BENCHMARKS, JUDGE_BENCHMARKS))
    sources = "".join(file.read_text("utf-8") for home in (ROOT, JUDGE) for file in home.glob("tests/benchmarks/*.py"))
    named = re.findall(r'\b(?:publish|command)\("(\w+)"', sources)
    for mark in ("begin", "end"):
        assert set(re.findall(rf"<!-- (\w+):{mark} -->", page)) == {*named, "soak"}
    assert not re.search(r"\| (goal|target) \|", page)


def names_in(page: Path) -> Iterator[str]:
    """`hexdag_lab.core.dag.dag.Dag`, `core/dag/dag.py`, `core/dag/dag.py::Dag.apply`."""
    for word in re.findall(r"`([^`\n]+)`", prose(page)):
        if re.fullmatch(r"hexdag_lab(\.\w+)+|[\w/.-]+\.py(::[\w.]+)?", word):
            yield word


def exists(word: str) -> bool:
    if word.startswith("hexdag_lab."):
        return imported(word)
    path, _, inside = word.partition("::")
    homes = (ROOT / "hexdag_lab", JUDGE / "src" / "hexdag_lab", ROOT)
    file = next((f for f in (home / path for home in homes) if f.is_file()), None)
    return file is not None and (not inside or defined(ast.parse(file.read_text("utf-8")), inside.split(".")))


def imported(dotted: str) -> bool:
    parts = dotted.split(".")
    found: Any
    for cut in range(len(parts), 0, -1):
        try:
            found = importlib.import_module(".".join(parts[:cut]))
        except ModuleNotFoundError:
            continue
        for part in parts[cut:]:
            found = getattr(found, part, None)
        return found is not None
    return False


def defined(tree: ast.AST, path: list[str]) -> bool:
    """Whether a module defines a function, class or constant; a path goes into classes."""
    for statement in ast.iter_child_nodes(tree):
        if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            found = [statement.name]
        elif isinstance(statement, ast.Assign | ast.AnnAssign):
            targets = statement.targets if isinstance(statement, ast.Assign) else [statement.target]
            names = (part for target in targets for part in ast.walk(target) if isinstance(part, ast.Name))
            found = [name.id for name in names if isinstance(name.ctx, ast.Store)]
        else:
            continue
        if path[0] in found and (not path[1:] or defined(statement, path[1:])):
            return True
    return False


@pytest.mark.parametrize("page", NAMED, ids=name)
def test_what_is_named_exists(page: Path) -> None:
    assert [word for word in names_in(page) if not exists(word)] == []


def test_the_architecture_names_real_things() -> None:
    assert len(set(names_in(ARCHITECTURE))) > 40


def test_a_name_that_is_gone_is_noticed() -> None:
    assert exists("core/dag/dag.py::Dag.apply")
    assert exists("hexdag_lab.core.dag.dag.Dag.apply")
    assert not exists("core/dag/dag.py::Dag.sublimate")
    assert not exists("core/dag/gone.py")
    assert not exists("hexdag_lab.core.dag.dag.Dag.sublimate")


def test_every_error_is_explained() -> None:
    import hexdag_lab.core.base.errors as errors

    page = (ROOT / "docs" / "errors.md").read_text("utf-8")
    kinds = [kind for kind, value in vars(errors).items() if isinstance(value, type) and kind.endswith(KINDS)]
    assert kinds
    assert [kind for kind in kinds if f"`{kind}`" not in page] == []


KINDS = ("Error", "Node", "Name", "Parameter", "Mismatch", "Refused", "Allowed", "Decided", "Base", "Block", "Failed",
         "Finished", "Unavailable", "Use")  # fmt: skip


# -- programs


class Block(NamedTuple):
    """A block of code in a page: the words after its fence, its text, and the text that it has to print."""

    words: str
    text: str
    prints: str | None


def blocks(page: str) -> list[Block]:
    found: list[Block] = []
    fence = re.compile(r"(?ms)^```(\w[^\n]*)\n(.*?)^```\n(?:```text\n(.*?)^```\n)?")
    for words, text, prints in fence.findall(page):
        found.append(Block(words, text, prints or None))
    return found


PRELUDE = """\
def _sh(command, background=False):
    import subprocess, sys
    sys.stdout.flush()
    if background:
        subprocess.Popen(command, shell=True, executable="/bin/bash", stdout=2)
        return _wait_for_ports(command)
    done = subprocess.run(command, shell=True, executable="/bin/bash", stderr=subprocess.STDOUT)
    assert not done.returncode, f"this ended with {done.returncode}: {command}"

def _wait_for_ports(command):
    import re, socket, time
    for port in re.findall(r"--port (\\d+)", command):
        for _ in range(300):
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", int(port))) == 0:
                    break
            time.sleep(0.1)

"""
MARK = "--- block {} ---"


def sections(page: Path) -> list[str]:
    """The programs of a page, as the texts that they stand in."""
    text = re.sub(r"\b8786\b", str(free_port()), page.read_text("utf-8"))
    if page not in MANUAL:
        return [text]
    fences = re.compile(r"(?ms)^```.*?^```\n")
    plain = fences.sub(lambda fence: "." * len(fence[0]), text)  # a comment in a program is no heading
    cuts = [0, *(head.start() for head in re.finditer(r"(?m)^## ", plain)), len(text)]
    return [text[a:b] for a, b in itertools.pairwise(cuts)]


def program(parts: list[Block], folder: Path) -> str:
    """Blocks as one program that prints a mark before each."""
    if cells := {number: block.text for number, block in enumerate(parts) if block.words == "python cell"}:
        notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell) for cell in cells.values()])
        nbformat.write(notebook, folder / "notebook.ipynb")
        marked = [(f"print({MARK.format(number)!r})", cell) for number, cell in cells.items()]
        return NOTEBOOK.format(cells=[*itertools.chain(*marked)])
    lines = [PRELUDE]
    for number, block in enumerate(parts):
        if block.words == "python" and (file := re.match(r"# file: (\S+)\n", block.text)):
            (folder / file[1]).write_text(block.text, "utf-8")
            continue
        lines.append(f"print({MARK.format(number)!r}, flush=True)\n")
        if block.words == "python":
            lines.append(block.text)
        elif block.words in ("sh run", "sh background"):
            lines.append(f"_sh({block.text!r}, {block.words == 'sh background'})\n")
    return "".join(lines)


def pattern(text: str) -> re.Pattern[str]:
    """A text in which "…" stands for anything."""
    return re.compile(".*".join(re.escape(part) for part in text.strip().split("…")), re.DOTALL)


@pytest.mark.parametrize("page", RUNNABLE, ids=name)
def test_what_is_not_run_says_why(page: Path) -> None:
    run_or_data = re.compile(r"python( cell)?|sh run|sh background|text|yaml|mermaid|\w+ shown: \w.+")
    assert [b for b in blocks(page.read_text("utf-8")) if not run_or_data.fullmatch(b.words)] == []


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.timeout(260)
@pytest.mark.parametrize("page", RUNNABLE, ids=name)
def test_the_page_runs_as_printed(page: Path, tmp_path: Path) -> None:
    programs = [found for section in sections(page) if (found := blocks(section))]
    assert any(block.words.startswith("python") for parts in programs for block in parts)
    for number, parts in enumerate(programs):
        folder = tmp_path / str(number)
        folder.mkdir()
        (folder / "program.py").write_text(program(parts, folder), "utf-8")
    printed = run(tmp_path, len(programs), seconds=240 if page.name in LONG else 60)
    for parts, said in zip(programs, printed, strict=True):
        for number, block in enumerate(parts):
            if block.prints is not None:
                own = said.partition(MARK.format(number))[2].partition("--- block ")[0].strip()
                assert pattern(block.prints).fullmatch(own), f"instead of\n{block.prints}\nit printed\n{own}"


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port
