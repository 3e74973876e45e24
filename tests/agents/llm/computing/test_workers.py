"""Where an agent's code runs: in a slot, and on a worker with a sandbox. It does so inline and on Dask."""

import re
from dataclasses import dataclass

import pytest

import hexdag_lab as hx
from hexdag_lab.worker.sandbox import confine
from tests.agents.llm.computing.kit import COMPUTES, TOTAL, add_analyst, python, sales_of
from tests.agents.llm.computing.sandbox_kit import PATIENCE
from tests.runtime.kit import alive, until

pytestmark = [*COMPUTES, pytest.mark.slow]

NO_SANDBOX = "the sandbox needs 64-bit Linux on x86 or ARM, and this is Darwin on arm64; use workers on Linux"


@pytest.fixture
def any_lab(pool, tmp_path):
    with hx.Lab(pool=pool, store=f"sqlite:///{tmp_path}/lab.db", owner="dana") as lab:
        yield lab


def ask(lab, **inputs):
    return lab.start(goal="How many units?", inputs=inputs or {"sales": sales_of(1, 2)})


def failure_of(run, node="answer"):
    with pytest.raises(hx.RunFailed):
        run.wait(PATIENCE)
    return str(run.state.nodes[node].failure)


@dataclass
class Totals:
    units: int
    regions: list[str]


def totals(sales) -> Totals:
    """How many units, and where?"""


@pytest.mark.filterwarnings("error::hexdag_lab.StaleWarning")
def test_a_rerun_has_the_digest_of_the_try(any_lab, serve):
    code = (
        "def answer(sales):\n"
        "    table = sales.groupby('region').units.sum()\n"
        "    return [table, table.plot.bar(), set('abcdefgh'), list(set('abcdefgh')), sales.dtypes, sales]\n"
    )
    add_analyst(any_lab, serve, python(code), "South leads.")
    run = ask(any_lab, sales=sales_of(*range(300_000)))
    run.wait(PATIENCE)
    digest = run.state.nodes["answer"].result.sha256

    run.rerun("answer")
    run.wait(PATIENCE)

    assert run.state.nodes["answer"].result.sha256 == digest
    assert run.explanation("answer") == "South leads."


@pytest.mark.filterwarnings("error::hexdag_lab.StaleWarning")
def test_a_result_of_the_users_class_has_the_same_digest_too(any_lab, serve):
    code = "def totals(sales):\n    return {'units': sales.units.sum(), 'regions': sorted(set(sales.region))}\n"
    add_analyst(any_lab, serve, python(code), "Three.")
    run = any_lab.start(hx.Dag.of(hx.NodeSpec("totals", totals, agent="analyst")), inputs={"sales": sales_of(1, 2)})
    run.wait(PATIENCE)

    run.rerun("totals")

    assert vars(run.wait(PATIENCE)["totals"]) == {"units": 3, "regions": ["north", "south"]}
    assert run.explanation("totals") == "Three."


def test_the_model_is_told_that_its_code_has_exceeded_the_tasks_timeout(any_lab, serve):
    server = add_analyst(any_lab, serve, python("while True: pass"), python(TOTAL), "Three.")
    task = hx.task("analyst", "How many units?", name="answer", timeout=6)

    assert any_lab.start(hx.Dag.of(task), inputs={"sales": sales_of(1, 2)}).wait(PATIENCE)["answer"] == 3
    assert "stopped after 6 s" in server.asked[1].prompt


@pytest.mark.parametrize("is_answered", [False, True])
def test_a_cancelled_attempt_kills_its_sandbox(any_lab, serve, tmp_path, is_answered):
    witness, gate = tmp_path / "pid", tmp_path / "gate"
    code = (
        "import os, time\n"
        "def answer(sales):\n"
        f"    if os.path.exists({str(gate)!r}):\n"
        f"        os.symlink(str(os.getpid()), {str(witness)!r})\n"
        "        time.sleep(600)\n"
        "    return len(sales)\n"
    )
    add_analyst(any_lab, serve, python(code), "Two.", sandbox=False)  # so that it can say who it is
    if is_answered:
        run = ask(any_lab)
        run.wait(PATIENCE)
        gate.touch()
        run.rerun("answer")
    else:
        gate.touch()
        run = ask(any_lab)
    until(witness.is_symlink, "the code runs", PATIENCE)

    run.cancel()

    until(lambda: not alive(int(str(witness.readlink()))), "the sandbox is killed", 30)
    assert run.state.nodes["answer"].state.name == "CANCELLED"


@pytest.mark.parametrize("slots", [1, 2])
def test_no_more_sandboxes_run_at_once_than_there_are_slots(serve, slots):
    code = "import time\nbegan = time.time()\ntime.sleep(0.5)\nprint('span', began, time.time())"
    server = serve(lambda prompt: "Done." if "span 1" in prompt else [python(code), python(code + "\n")])
    with hx.Lab(pool="inline", workers=slots, store="memory://") as lab:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
        lab.start(hx.Dag.of(*(hx.task("analyst", f"Wait {n}", name=f"task{n}") for n in range(3)))).wait(PATIENCE)

    spans = {span for request in server.asked for span in re.findall(r"span ([\d.]+) ([\d.]+)", request.prompt)}
    at_once = [sum(float(began) <= float(at) < float(ended) for began, ended in spans) for at, _ in spans]
    assert (len(spans), max(at_once) <= slots) == (6, True)


def test_a_fault_of_the_machine_fails_the_task_and_never_reaches_the_model(lab, serve, monkeypatch):
    from hexdag_lab.worker.sandbox import attempt

    def broken(*arguments):
        raise OSError("Too many open files")

    server = add_analyst(lab, serve, python(TOTAL), python(TOTAL), "Three.")
    with monkeypatch.context() as patch:
        patch.setattr(attempt, "exchange", broken)
        run = ask(lab)
        assert "SandboxFault: the sandbox of answer has failed on worker inline: Too many" in failure_of(run)
    assert len(server.asked) == 1

    run.rerun("answer")

    assert run.wait(PATIENCE)["answer"] == 3
    assert not any("Too many" in request.prompt for request in server.asked)


def test_a_retry_repeats_the_try_that_the_machine_has_failed(lab, serve, monkeypatch):
    from hexdag_lab.worker.sandbox import attempt

    def broken_once(*arguments):
        monkeypatch.undo()
        raise OSError("Too many open files")

    server = serve(lambda prompt: "Three." if "answer returns:" in prompt else python(TOTAL))
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
    monkeypatch.setattr(attempt, "exchange", broken_once)
    task = hx.task("analyst", "How many units?", name="answer", retries=1, backoff=0)

    assert lab.start(hx.Dag.of(task), inputs={"sales": sales_of(1, 2)}).wait(PATIENCE)["answer"] == 3


def test_without_a_sandbox_a_task_fails_before_any_model_call_and_the_advice_works(lab, serve, monkeypatch):
    monkeypatch.setattr(confine, "obstacle", lambda: NO_SANDBOX)
    server = add_analyst(lab, serve, python(TOTAL), "Three.")
    run = ask(lab)

    failure = failure_of(run)

    assert "Use workers on Linux" in failure
    assert "add analyst with sandbox=False" in failure
    assert server.asked == []
    add_analyst(lab, serve, python(TOTAL), "Three.", sandbox=False)
    run.rerun("answer")
    assert run.wait(PATIENCE)["answer"] == 3


def test_an_answer_keeps_its_sandbox_when_the_agent_loses_it(lab, serve, tmp_path):
    (private := tmp_path / "private.txt").write_text("the salaries")
    code = (
        "def answer(sales):\n"
        "    try:\n"
        f"        return open({str(private)!r}).read()\n"
        "    except OSError:\n"
        "        return len(sales)\n"
    )
    add_analyst(lab, serve, python(code), "Two.")
    run = ask(lab)
    run.wait(PATIENCE)

    add_analyst(lab, serve, python(code), "Read.", sandbox=False)
    run.rerun("answer")
    assert run.wait(PATIENCE)["answer"] == 2

    run.steer("answer", "Answer again")
    assert run.wait(PATIENCE)["answer"] == "the salaries"


def test_the_labs_own_files_stay_unreadable_in_an_allowed_folder(serve, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "notes.txt").write_text("public")
    code = (
        "import os\n"
        "def answer(paths):\n"
        "    readable = []\n"
        "    for path in paths:\n"
        "        try:\n"
        "            open(path, 'rb').read(1)\n"
        "            readable.append(os.path.basename(path))\n"
        "        except OSError:\n"
        "            pass\n"
        "    return readable\n"
    )
    with hx.Lab(pool="inline") as lab:
        add_analyst(lab, serve, python(code), "One.", sandbox=hx.Sandbox(read=["."]))
        paths = [str(path) for path in tmp_path.rglob("*") if path.is_file()]
        assert len(paths) > 1

        assert ask(lab, paths=paths).wait(PATIENCE)["answer"] == ["notes.txt"]


@pytest.mark.dask
def test_a_task_goes_only_to_a_worker_with_a_sandbox(serve, tmp_path):
    from distributed import Client

    from tests.runtime.pools.cluster_of_others import cluster

    def lose_sandbox():
        import platform

        platform.system = lambda: "Darwin"

    with cluster(tmp_path) as others, Client(others.address, timeout=PATIENCE, set_as_default=False) as client:
        others.worker("mac")
        others.worker("linux")
        client.wait_for_workers(2, timeout=PATIENCE)
        addresses = {row["name"]: address for address, row in client.scheduler_info()["workers"].items()}
        client.run(lose_sandbox, workers=[address for name, address in addresses.items() if "mac" in name])
        server = serve(lambda prompt: "Done.")
        with hx.Lab(pool=others.address, store="memory://") as lab:
            lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
            run = lab.start(hx.Dag.of(*(hx.task("analyst", f"Say {n}", name=f"task{n}") for n in range(4))))

            assert list(run.wait(PATIENCE).values()) == ["Done."] * 4
