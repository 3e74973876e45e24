"""The law of a followed notebook, against a plain evaluation of its cells.

After each random edit, every value that is read equals what the current cells give, or comes with a warning.
"""

import random
from pathlib import Path

import pytest

from tests.depth import either

UPSTREAMS = {"load": (), "clean": ("load",), "fit": ("clean",), "chart": ("clean",), "report": ("fit", "load")}
BODIES = {
    "load": "int(open('rows.txt').read()) + {k}",
    "clean": "helper(load) * {k} + size",
    "fit": "clean * RATE + {k} * size",
    "chart": "[clean, {k}, list(STEPS)]",
    "report": "[fit, load, helper({k}), size]",
}
ORDERS = ["{'add': 1, 'drop': 2}", "{'drop': 2, 'add': 1}"]


class Session:
    """A notebook, and beside it the texts of its cells and of the approved changes."""

    def __init__(self, notebook, seed):
        self.notebook, self.random = notebook, random.Random(seed)
        self.cells = {name: self.function(name, 1, 1) for name in UPSTREAMS}
        self.cells |= {"helper": self.helper(1), "RATE": "RATE = 2", "OFFSET": "OFFSET = 0"}
        self.cells["STEPS"] = f"STEPS = {ORDERS[0]}"
        self.approved, self.earlier = {}, []
        Path("rows.txt").write_text("1")
        self.restart()

    @staticmethod
    def function(name, k, size):
        parameters = ", ".join([*UPSTREAMS[name], f"size={size}"])
        return f"def {name}({parameters}):\n    return {BODIES[name].format(k=k)}\n"

    @staticmethod
    def helper(k):
        return f"def helper(x):\n    return x * {k} + OFFSET"

    def run(self, name):
        self.notebook.cell(("@hx.node\n" if name in UPSTREAMS else "") + self.cells[name], name)

    def edit(self, name, text):
        if text != self.cells[name]:
            self.earlier.append((name, self.cells[name]))
            self.approved.pop(name, None)
            self.cells[name] = text
        self.run(name)

    def plain(self):
        names = {}
        for name, text in self.cells.items():
            exec(self.approved.get(name, text), names)
        values = {}
        for name, ups in UPSTREAMS.items():
            values[name] = names[name](*(values[up] for up in ups))
        return values

    # -- steps

    def pick(self):
        return self.random.choice(list(UPSTREAMS))

    def number(self):
        return self.random.randint(1, 3)

    def body_or_default(self):
        name = self.pick()
        self.edit(name, self.function(name, self.number(), self.number()))

    def edit_helper(self):
        self.edit("helper", self.helper(self.number()))

    def constant(self):
        name = self.random.choice(["RATE", "OFFSET", "STEPS"])
        self.edit(name, f"{name} = {self.random.choice(ORDERS) if name == 'STEPS' else self.number()}")

    def file(self):
        Path("rows.txt").write_text("1" * self.number())

    def undo(self):
        if self.earlier:
            self.edit(*self.earlier.pop())

    def run_a_cell(self):
        self.run(self.pick())

    def restart(self):
        self.notebook.close(), self.notebook.restart(), self.notebook.live()
        self.notebook.cell("lab.add_agent(hx.Agent('scout', role='executor'))")
        for name in self.random.sample(list(self.cells), len(self.cells)):
            self.run(name)
        assert self.notebook.get("run.wait(20)") == self.plain(), "run all is right"

    def approve(self):
        name = self.pick()
        text = self.approved[name] = self.function(name, self.random.randint(10, 10**6), 1)
        self.notebook.cell(f"p = run.rewrite({name!r}, {text!r}, by='scout')\np.vote('dana', 'approve')")
        assert self.notebook.get("p.wait(20)") == "APPLIED"

    def check(self):
        wanted, name = self.plain(), self.pick()
        if self.random.random() < 0.3:
            assert self.notebook.get(f"{name}.result(20)") == wanted[name]
        results, warned = self.notebook.read("run.wait(20)")
        outdated = self.notebook.get("run.outdated")
        assert {name for name in wanted if results[name] != wanted[name]} <= outdated.keys()
        assert bool(warned) == bool(outdated)
        assert bool(self.notebook.read(f"run.result({name!r})")[1]) == (name in outdated)


STEPS = ["body_or_default", "edit_helper", "constant", "file", "undo", "run_a_cell"] * 3 + ["approve"] * 2 + ["restart"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", either((0, 1, 17, 30, 34), range(300)))
def test_every_value_is_what_the_cells_give_or_is_reported_as_outdated(notebook, seed):
    session = Session(notebook, seed)
    for step in session.random.choices(STEPS, k=25):
        getattr(session, step)()
        session.check()
    session.restart()
