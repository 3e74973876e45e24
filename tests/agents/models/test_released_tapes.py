"""The answers that a release has recorded still play, although a recording's key holds that release's prompt.

After a release, `python -m tests.agents.models.test_released_tapes COMMIT` records them with its code. Never record one
again.
"""

import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, in_turn
from tests.agents.conftest import NEEDS_MODELS, calls
from tests.agents.llm.computing.kit import COMPUTES
from tests.agents.models.recorded_teams import COMPUTING_TEAMS, TEAMS
from tests.runtime.kit import open_gate, pass_gate, until

pytestmark = NEEDS_MODELS
TAPES = Path(__file__).parents[2] / "released" / "tapes"
ALL_TEAMS = TEAMS | COMPUTING_TEAMS
ADD = {"do": "add clean", "name": "new1", "after": ["load"], "params": {"strict": True}}
REMOVE_FINISHED = {"do": "remove_node", "name": "load"}
#: by the name of a tape: the agent's options, and the step in each of the model's answers
CASES = {
    "edits": ({}, [ADD]),
    "only_adds": ({"may": "add", "output": "tool"}, [ADD]),
    "reads_and_holds": ({"reads": ["load"], "holds": True}, [ADD]),
    "corrects_itself": ({}, [REMOVE_FINISHED, ADD]),
}


@hx.node
def load() -> list[int]:
    """Load the table."""
    return [3, 0, 4]


@hx.node
def report(load: list[int], gate: str) -> int:
    pass_gate(gate)
    return len(load)


@hx.node
def clean(load: list[int], strict: bool = False) -> list[int]:
    """Clean the table."""
    return [value for value in load if value or not strict]


def play(case, folder, **model):
    """Return the results and the calls of a run in which the agent proposes."""
    options = {"role": "executor", "goal": "a tidy table", "votes": False, "proposes": {"NodeSucceeded:load"}}
    with hx.Lab(pool="inline", store="memory://", catalog=hx.Catalog(clean), policy=hx.Majority()) as lab:
        lab.add_agent(hx.Agent("judge", vote=lambda context: True))
        lab.add_agent(hx.LLMAgent("scout", model="scripted", **options, **CASES[case][0], **model))
        run = lab.start(hx.Dag.of(load, report), {"gate": str(folder / "gate")})
        until(lambda: calls(run), seconds=60)
        open_gate(folder / "gate")
        return dict(run.wait(60)), calls(run)


def tapes_of(cases):
    tapes = [tape for tape in sorted(TAPES.glob("*/*.jsonl")) if tape.stem in cases]
    marked = [pytest.param(tape, marks=COMPUTES if tape.stem in COMPUTING_TEAMS else ()) for tape in tapes]
    return pytest.mark.parametrize("tape", marked, ids=lambda tape: f"{tape.parent.name}-{tape.stem}")


@tapes_of(CASES)
def test_a_recorded_proposal_is_made_again_without_a_model(tape, serve, tmp_path):
    endpoint = serve("not asked")
    results, (call,) = play(tape.stem, tmp_path, url=endpoint.url, rehearse=tape)
    assert (call.purpose, call.outcome, call.rehearsed) == ("propose", "answered", True)
    assert results["clean_1"] == [3, 4]
    assert not endpoint.asked


@tapes_of(ALL_TEAMS)
def test_recorded_tasks_and_votes_play_without_a_model(tape, serve, tmp_path):
    endpoint, team = serve("not asked"), ALL_TEAMS[tape.stem]
    assert team.work(tmp_path / "witness", url=endpoint.url, rehearse=tape) == team.outcome
    assert not endpoint.asked


def test_every_tape_is_played():
    assert {tape.stem for tape in TAPES.glob("*/*.jsonl")} == {*CASES, *ALL_TEAMS}


def record(release):
    (TAPES / release).mkdir(parents=True)
    for case, (_, steps) in CASES.items():
        answers = [{"reason": "the table has gaps", "steps": [step]} for step in steps]
        with ScriptedEndpoint(in_turn(*answers)) as endpoint, TemporaryDirectory() as folder:
            play(case, Path(folder), url=endpoint.url, record=TAPES / release / f"{case}.jsonl")
    for name, team in ALL_TEAMS.items():
        with ScriptedEndpoint(in_turn(*team.answers)) as endpoint, TemporaryDirectory() as folder:
            tape = TAPES / release / f"{name}.jsonl"
            assert team.work(Path(folder, "witness"), url=endpoint.url, record=tape) == team.outcome


if __name__ == "__main__":
    record(sys.argv[1])
