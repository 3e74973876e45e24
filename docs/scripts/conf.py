"""How Sphinx builds the pages: `make docs`, into build/docs. The sources are the repository as it stands.

Its Markdown and notebooks are read where they are, so that every link works on a forge and in the built pages alike.
The map in docs/index.md is what the navigation is made of; notebooks are shown as they were committed, and not run.
Docstrings are in Google style, which napoleon reads. If anything that is built would load something from another host,
the build fails: `docs/scripts/offline.py`.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Any

from docutils import nodes
from ipython_pygments_lexers import IPython3Lexer
from sphinx import addnodes
from sphinx.application import Sphinx
from sphinx.util.docutils import SphinxRole
from sphinx.util.inspect import signature, stringify_signature

import hexdag_lab

sys.path.insert(0, str(Path(__file__).parent))

project = "hexdag-lab"
copyright = "the hexdag-lab authors, Apache-2.0"
extensions = ["myst_nb", "sphinx.ext.autodoc", "sphinx.ext.napoleon", "sphinxarg.ext", "code_tables", "offline"]
root_doc = "docs/index"
#: the pages whose tables the navigation is made of
MAPS = (root_doc, "extensions/judge/README")
include_patterns = ["*.md", "docs/**.md", "notebooks/*.ipynb", "extensions/*/README.md"]
include_patterns += [f"extensions/judge/{pages}" for pages in ("*.md", "docs/*.md", "notebooks/*.ipynb")]
exclude_patterns = [".*", "build", "dist", "**/.ipynb_checkpoints"]

html_theme = "furo"
html_static_path = ["../static"]
html_css_files = ["outputs.css"]
html_title = "hexdag-lab"
html_extra_path = ["../site"]
html_copy_source = False
html_show_sphinx = False
templates_path: list[str] = []

autodoc_default_options = {"members": True, "member-order": "bysource"}
autodoc_typehints_format = "short"
autodoc_preserve_defaults = True
napoleon_numpy_docstring = False
napoleon_use_ivar = True
default_role = "code-or-link"
python_use_unqualified_type_names = True
maximum_signature_line_length = 140
smartquotes = False  # "reject" in a docstring is code

myst_heading_anchors = 4  # as forges make them
nb_execution_mode = "off"
nb_ipywidgets_js: dict[str, dict[str, str]] = {}  # these come from another host; the pictures beside them do as well
nb_mime_priority_overrides = [("html", "application/vnd.jupyter.widget-view+json", None)]

LINK = re.compile(r"\]\(([^)#:\s]*)(?:#([^)\s]+))?\)")


def navigation(page: str) -> str:
    """The navigation that a map has: for each of its rows a caption, and the pages that it leads to, once.

    A row that leads to a heading of the map itself takes the pages below that heading.
    """
    _, *sections = re.split(r"(?m)^## ", page)
    below = {title.lower().replace(" ", "-"): body for title, _, body in (s.partition("\n") for s in sections)}
    seen: set[str] = set()
    trees = []
    for row in re.findall(r"(?m)^\| \*\*(.+)$", page):
        entries = []
        for path, anchor in LINK.findall(row):
            entries += LINK.findall(below.get(anchor, "")) if not path else [(path, anchor)]
        pages = [path for path, _ in entries if path.endswith((".md", ".ipynb")) and path not in seen]
        pages = list(dict.fromkeys(pages))
        seen.update(pages)
        caption = row.partition("**")[0].capitalize()
        trees.append("\n".join(["```{toctree}", ":hidden:", f":caption: {caption}", "", *pages, "```"]))
    return "\n\n".join(trees)


def prepare(app: Sphinx, page: str, source: list[str]) -> None:
    """Give a map its navigation, and leave out the diagrams that forges draw: the tables below them say the same,
    and what draws them in a browser would have to come from another host."""
    if page in MAPS:
        source[0] += "\n\n" + navigation(source[0])
    source[0] = re.sub(r"(?ms)^```mermaid\n.*?^```\n", "", source[0])


class CodeOrLink(SphinxRole):
    """Text in single backticks: code, and a link if it begins with a public name. An unknown member fails the build."""

    def run(self) -> tuple[list[nodes.Node], list[nodes.system_message]]:
        literal = nodes.literal(self.rawtext, self.text, classes=["code"])
        target = public(self.text)
        if target is None:
            return [literal], []
        link = addnodes.pending_xref(
            "", literal, refdomain="py", reftype="obj", reftarget=target, refwarn=True, refdoc=self.env.docname
        )
        return [link], []


def public(text: str) -> str | None:
    """Return the public name that a text begins with. A field links to its class."""
    found = re.match(r"(?:hx\.)?([A-Z]\w*)(?:\.(\w+))?", text)
    if found is None or found[1] not in hexdag_lab.__all__:
        return None
    owner = getattr(hexdag_lab, found[1])
    inside = found[2] if found[2] not in {None, *getattr(owner, "__dataclass_fields__", ())} else None
    return ".".join(["hexdag_lab", found[1], *([inside] if inside else [])])


def keep_prose(app: Sphinx, what: str, name: str, value: Any, options: Any, lines: list[str]) -> None:
    """Escape plain prose: words before a colon are not a type, "tcp://…" is not a link, and "`Dag`s" is valid."""
    for number, line in enumerate(lines):
        if line.startswith(":meta "):  # a field, which must stay one
            continue
        summary = number == 0 and what in ("property", "attribute")
        if line and (summary or (number > 0 and lines[number - 1] in ("Returns:", "Yields:"))):
            line = re.sub(r"^ *", r"\g<0>: ", line)  # an empty type
        if not line.lstrip().startswith((">>>", "...")):
            line = re.sub(r"(?<=\w)://", r"\\://", line)
            line = re.sub(r"`[^`]+`(\w)?", lambda code: f"{code[0][:-1]}\\ {code[1]}" if code[1] else code[0], line)
        lines[number] = line


def skip_tuple_fields(app: Sphinx, what: str, name: str, value: Any, skip: bool, options: Any) -> bool | None:
    """Leave out the placeholder that Python gives to each field of a named tuple as its docstring."""
    return True if str(getattr(value, "__doc__", "")).startswith("Alias for field number") else None


def init_signature(app: Sphinx, what: str, name: str, value: Any, options: Any, given: str, returns: str) -> Any:
    """Show the signature of `__init__` for a class that also has a `__new__`, which autodoc would prefer."""
    if what != "class" or not {"__new__", "__init__"} <= vars(value).keys():
        return None
    how = signature(value.__init__, bound_method=True)
    return stringify_signature(how, show_return_annotation=False, unqualified_typehints=True), ""


def setup(app: Sphinx) -> None:
    vars(hexdag_lab.node).pop("__signature__", None)  # made for `help`; autodoc fails on it, and shows the overloads
    app.add_lexer("python", IPython3Lexer)  # cells may have magics and shell commands
    app.add_role("code-or-link", CodeOrLink())
    app.connect("autodoc-process-docstring", keep_prose, priority=400)  # before napoleon
    app.connect("autodoc-process-signature", init_signature)
    app.connect("autodoc-skip-member", skip_tuple_fields)
    app.connect("source-read", prepare)
