"""Threads that first use names at the same moment all get them, and never wait for each other in a circle."""

import os
import subprocess
import sys
from textwrap import dedent

import pytest

pytestmark = pytest.mark.process

AT_ONCE = """
    import sys, threading
    from concurrent.futures import ThreadPoolExecutor
    import hexdag_lab as hx

    def at_once(uses):
        barrier = threading.Barrier(len(uses))

        def use(code):
            barrier.wait()
            exec(code, {"hx": hx})

        sys.setswitchinterval(1e-5)
        with ThreadPoolExecutor(len(uses)) as pool:
            list(pool.map(use, uses))
"""
#: A thread that has the turn, and keeps it while `meanwhile` runs.
HOLDER = """
    import threading
    import hexdag_lab as hx
    from hexdag_lab.support import import_turns

    import_turns.MAX_WAIT_SECONDS = 3600

    def while_another_thread_has_the_turn(meanwhile):
        has_turn, is_done = threading.Event(), threading.Event()

        def hold():
            with import_turns.import_turn():
                has_turn.set()
                is_done.wait()

        threading.Thread(target=hold, daemon=True).start()
        has_turn.wait()
        meanwhile()
        is_done.set()
"""
POLICIES = ["Majority", "HumanApproval", "EarnedTrust", "Deadline"]


def run_script(folder, *pieces):
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))}
    command = [sys.executable, "-c", "\n".join(map(dedent, pieces))]
    done = subprocess.run(command, capture_output=True, text=True, cwd=folder, env=environment, timeout=100)
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


@pytest.mark.parametrize(
    "uses",
    [
        "[f'hx.{name}' for name in POLICIES]",
        "[f'from hexdag_lab import {name}' for name in POLICIES]",
        "[f'import uses_{name}' for name in POLICIES]",
        pytest.param("[f'hx.{name}' for name in hx.__all__]", marks=pytest.mark.slow),
    ],
    ids=["attributes", "imports", "in users' modules", "all names"],
)
def test_threads_get_the_public_names_that_they_first_use_at_once(uses, tmp_path):
    for name in POLICIES:
        (tmp_path / f"uses_{name}.py").write_text(f"import hexdag_lab as hx\nPOLICY = hx.{name}\n")
    assert run_script(tmp_path, AT_ONCE, f"POLICIES = {POLICIES}\nat_once({uses})\nprint('loaded')") == ["loaded"]


def test_threads_get_the_modules_of_a_package_that_they_first_use_at_once(tmp_path):
    script = """
        import hexdag_lab.core.machine, hexdag_lab.core.evidence, hexdag_lab.core.studies

        modules = ["machine.decide", "machine.evolve", "machine.state", "machine.events", "evidence.evidence"]
        at_once([*(f"hx.core.{module}" for module in modules), "hx.Majority", "hx.Ballot", "hx.Caps"])
        print("loaded")
    """
    assert run_script(tmp_path, AT_ONCE, script) == ["loaded"]


@pytest.mark.parametrize(
    "meanwhile",
    [
        "import hexdag_lab.lab.lab; hx.Refused",
        "after_import('colorsys', lambda module: hx.Majority); import colorsys",
        "import_turns.MAX_WAIT_SECONDS = 0.01; hx.Majority",
        pytest.param(
            "child = os.fork(); child or os._exit(not hx.Majority); assert os.waitpid(child, 0)[1] == 0",
            marks=pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork"),
        ),
    ],
    ids=["a module of ours", "an import hook", "a long wait", "a fork"],
)
def test_a_thread_that_keeps_the_turn_blocks_nobody_for_ever(meanwhile, tmp_path):
    script = f"""
        import os
        from hexdag_lab.support.import_hooks import after_import

        while_another_thread_has_the_turn(lambda: exec({meanwhile!r}, globals()))
        print("done")
    """
    assert run_script(tmp_path, HOLDER, script) == ["done"]
