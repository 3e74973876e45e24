"""The front end's checks find what they are for, and what it ships names the code of others.

`make lint` and `make extension-check` run the checks on the repository. These tests run them on a damaged copy.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.depth import deep

ROOT = Path(__file__).parents[1]
STATIC = "hexdag_lab/views/static"
BUILT_EXTENSION = "extensions/jupyterlab/data/share/jupyter/labextensions/hexdag-lab"
LOCK = json.loads((ROOT / "extensions" / "package-lock.json").read_text("utf-8"))["packages"]


def test_the_lock_has_a_version_and_a_hash_for_each_package_and_no_address() -> None:
    fetched = {name: entry for name, entry in LOCK.items() if "node_modules/" in name and not entry.get("link")}
    assert "node_modules/preact" in fetched
    assert [name for name, entry in fetched.items() if "resolved" in entry] == []
    assert [name for name, entry in fetched.items() if not {"version", "integrity"} <= entry.keys()] == []


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("preact", "Jason Miller"),
        ("htm", "Apache License"),
        ("diff", "Kevin Decker"),
        ("highlight.js", "Ivan Sagalaev"),
    ],
)
def test_the_package_and_the_extension_ship_the_locked_version_and_the_licence(name: str, words: str) -> None:
    locked = LOCK[f"node_modules/{name}"]
    credit = f"{name} {locked['version']} ({locked['license']})"
    bundles = ROOT / STATIC / "bundles"
    assert words in (bundles / "third-party-licenses.txt").read_text("utf-8").partition(credit)[2]
    assert credit in (bundles / "workbench.js").read_text("utf-8").splitlines()[0]
    listed = json.loads((ROOT / BUILT_EXTENSION / "static" / "third-party-licenses.json").read_text("utf-8"))
    (package,) = (each for each in listed["packages"] if each["name"] == name)
    assert (package["versionInfo"], package["licenseId"]) == (locked["version"], locked["license"])
    assert words in package["extractedText"]


def test_the_list_of_exempt_files_only_shrinks() -> None:
    lines = (ROOT / "extensions" / "exempt.txt").read_text("utf-8").splitlines()
    assert len([line for line in lines if not line.startswith("#")]) <= 28


@pytest.mark.parametrize("bundle", ["first", "report"])
def test_a_bundle_that_is_put_into_a_page_cannot_end_its_script_element(bundle: str) -> None:
    assert not re.search(r"(?i)</script|<!--", (ROOT / STATIC / "bundles" / f"{bundle}.js").read_text("utf-8"))


class Copy:
    """The repository's front end in another folder."""

    def __init__(self, root: Path) -> None:
        self.root = root
        for folder in ("hexdag_lab", "extensions", "tests/agents"):
            ignored = shutil.ignore_patterns("node_modules", "__pycache__", "build")
            shutil.copytree(ROOT / folder, root / folder, ignore=ignored)
        (root / "extensions" / "node_modules").symlink_to(ROOT / "extensions" / "node_modules")

    def write(self, file: str, text: str) -> None:
        (self.root / file).write_text(text, "utf-8")

    def replace(self, file: str, old: str, new: str) -> None:
        text = (self.root / file).read_text("utf-8")
        assert old in text
        self.write(file, text.replace(old, new))

    def problems(self, tool: str, *words: str) -> list[str]:
        """What a tool of extensions/tools reports. It fails if and only if it reports something."""
        path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
        done = subprocess.run(
            ["node", f"extensions/tools/{tool}.ts", *words],
            cwd=self.root,
            env={**os.environ, "PATH": path},
            capture_output=True,
            text=True,
            check=False,
        )
        assert bool(done.returncode) == bool(done.stderr), done.stderr
        return done.stderr.splitlines()


@pytest.fixture
def copy(tmp_path: Path) -> Copy:
    assert (ROOT / "extensions" / "node_modules").is_dir(), "run `make node-modules` first"
    return Copy(tmp_path)


@pytest.mark.process
def test_a_circle_of_imports_is_found_also_among_types(tmp_path: Path) -> None:
    shutil.copytree(ROOT / "extensions" / "tools", tmp_path / "extensions" / "tools")
    (tmp_path / "extensions" / "package.json").write_text('{"type": "module"}')
    scripts = {
        "a.ts": 'import { b } from "./b.js";\nimport { d } from "./d.ts";',
        "b.js": '/** @typedef {import("./c").C} C */\nimport { d } from "./d.ts";',
        "c.d.ts": 'import type { A } from "./a.ts";',
        "d.ts": 'import { h } from "preact";',
    }
    for name, text in scripts.items():
        (tmp_path / name).write_text(text)
    code = f"""import {{ circleProblems }} from "./extensions/tools/circles.ts";
        console.log(circleProblems({json.dumps([*scripts])}).join("\\n"));"""
    node = Path(sys.executable).with_name("node")
    done = subprocess.run([node, "--input-type=module", "-e", code], cwd=tmp_path, capture_output=True, check=True)
    (problem,) = done.stdout.decode().splitlines()
    assert "a.ts → b.js → c.d.ts → a.ts" in problem


#: a new file, its text, and a word of the only problem that it has
BAD_FILES = [
    (f"{STATIC}/ugly.ts", "export const one =   1\n", "Prettier"),
    (f"{STATIC}/ugly.css", "p{color:red}\n", "Prettier"),
    ("tests/ugly.mjs", "export const one =   1\n", "Prettier"),
    (f"{STATIC}/misspelt.css", "p {\n  colour: red;\n}\n", "css/no-invalid-properties"),
    ("tests/undefined.js", "export const one = missing;\n", "no-undef"),
    ("extensions/jupyterlab/src/unused.ts", "const one = 1;\nexport {};\n", "no-unused-vars"),
    (f"{STATIC}/mistyped.ts", 'export const one: number = "1";\n', "TS2322"),
    (f"{STATIC}/mistyped_script.js", "export const one = Math.abs(1).length;\n", "TS2339"),
    (
        f"{STATIC}/message.ts",
        'import type { ToServer } from "./messages";\n\nexport const go: ToServer = { t: "go", nod: "fit" };\n',
        "'nod'",
    ),
]
GOOD_FILE = """import { html } from "htm/preact";
import { useState } from "preact/hooks";
import type { DoneMessage } from "./messages";
import { ago } from "./workbench/format.js";

export function Outcome({ done }: { done: DoneMessage }) {
  const [at] = useState(0);
  return html`<p>${done.text} ${ago(at)}</p>`;
}
"""


@deep
@pytest.mark.slow
@pytest.mark.process
@pytest.mark.timeout(300)
def test_each_bad_new_file_fails_and_a_good_one_that_imports_an_exempt_one_passes(copy: Copy) -> None:
    copy.write(f"{STATIC}/good.ts", GOOD_FILE)
    for file, text, _ in BAD_FILES:
        copy.write(file, text)
    problems = copy.problems("lint")
    for file, _, word in BAD_FILES:
        assert [line for line in problems if line.startswith(file) and word in line], (file, problems)
    assert len(problems) == len(BAD_FILES), problems


@deep
@pytest.mark.slow
@pytest.mark.process
@pytest.mark.timeout(300)
def test_a_page_that_departs_from_the_declared_messages_fails(copy: Copy) -> None:
    workbench = f"{STATIC}/workbench"
    copy.replace(f"{workbench}/workbench.js", 'act: "stale"', 'act: "attempt"')
    copy.replace(f"{workbench}/workbench.js", 'act: "steer", verb', 'act: "steer", name: verb')
    copy.replace(f"{workbench}/workbench.js", "go({ pane: name })", "go({ panes: name })")
    copy.replace(f"{workbench}/workbench.js", 'message.t === "there"', 'message.t === "here"')
    copy.replace("hexdag_lab/views/model/messages.py", "    notice: str\n", "    note: str\n")
    copy.replace(f"{workbench}/workbench.js", "this.sources, message.parts", "this.sources, message.pieces")
    assert copy.problems("bundles") == []
    assert {line.split(": ", 1)[1].partition(";")[0] for line in copy.problems("lint")} == {
        'no message has act: "attempt"',
        '"steer" has no field name',
        '"steer" needs the field verb',
        '"go" has no field panes',
        'no message has t: "here"',
        "a screen has no part notice",
        "error TS2551: Property 'notice' does not exist on type 'ShownParts'. Did you mean 'note'? ",
        "no message has the field pieces",
    }


@deep
@pytest.mark.slow
@pytest.mark.process
@pytest.mark.timeout(300)
def test_bundles_and_message_types_are_out_of_date_until_they_are_built_again(copy: Copy) -> None:
    assert copy.problems("bundles", "--check") == []
    copy.replace(f"{STATIC}/review/deciding.tsx", "Ask for changes", "Request changes")
    copy.replace("hexdag_lab/views/model/messages.py", "    to: int\n", "    to: str\n")
    copy.write(f"{STATIC}/bundles/old.js", "")
    outdated = {line.split()[0].removeprefix(f"{STATIC}/") for line in copy.problems("bundles", "--check")}
    assert outdated == {*(f"bundles/{name}.js" for name in ("workbench", "first", "report", "old")), "messages.d.ts"}
    assert copy.problems("bundles") == copy.problems("bundles", "--check") == []


@deep
@pytest.mark.slow
@pytest.mark.process
@pytest.mark.timeout(300)
def test_the_extension_is_the_same_in_another_folder_and_out_of_date_when_the_card_changes(copy: Copy) -> None:
    modules = copy.root / "extensions" / "node_modules"
    modules.unlink()  # the builder would follow the link, and number the modules by paths outside of the copy
    shutil.copytree(ROOT / "extensions" / "node_modules", modules, symlinks=True, copy_function=link_or_copy)
    assert copy.problems("extension", "--check") == []
    copy.replace(f"{STATIC}/review/deciding.tsx", "Ask for changes", "Request changes")
    assert f"{BUILT_EXTENSION}/package.json is out of date" in "\n".join(copy.problems("extension", "--check"))


def link_or_copy(source: str, target: str) -> None:
    try:
        os.link(source, target)
    except OSError:  # another file system
        shutil.copy2(source, target)
