"""A proposal's title, parts and advice are true of the diff that she gets."""

from types import SimpleNamespace

import pytest

from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.regions import with_tidying
from hexdag_lab.core.dag.tidying import Tidying
from hexdag_lab.core.evidence.evidence import Evidence, Gain
from hexdag_lab.core.evidence.finding import caution, not_run
from hexdag_lab.core.machine.explain.title import title_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import _without_settled_seed
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.change_summary import ModelChange, ModelName
from hexdag_lab.core.studies.plan_parts import CodePlace, ModelFacts
from hexdag_lab.lab.pull.commit_subject import subject_of

HERS = {"2": "m = Forest()", "3": "other = Forest()"}
REPLACED = {"2": "m = Boost(random_state=0)"}
JOINED = Tidying(
    edits={2: (REPLACED["2"], "m = Forest()\nb = Boost(random_state=0)")}, model="Boost", repeated=[(2, 1, 1, 2, 2, 2)]
)
SWAP = ModelChange(ModelName("Forest", "a random forest"), ModelName("Boost", "LightGBM"))
OF_MODEL = not_run("repeatable", "Not checked whether the score changes because Forest has no random_state")
OTHERS = (caution("repeatable", "The split has no random_state"), caution("stale_text", "Still about Forest here"))
EVIDENCE = Evidence(
    "s1", "e1", "mae", "min", 2.0, 1.0, 1, (Gain("e1", "tuner", "", 1.0, 1.0, summary=SWAP),),
    subject="file", found=(OF_MODEL, *OTHERS),
)  # fmt: skip


def run_cells(file, texts, look, tidying=None):
    return texts


def graph(texts, tidying):
    spec = NodeSpec(CELLS, run_cells, params={"file": "m.ipynb", "texts": HERS | texts, "look": ""})
    return Dag.of(with_tidying(spec, tidying))


BASE = graph({}, Tidying())


def proposal_of(changed):
    return Proposal("m/s1", "tuner", Changeset.between(BASE, changed), 1, evidence=EVIDENCE)


@pytest.mark.parametrize(
    ("tidying", "title", "subject"),
    [
        (JOINED, "Add LightGBM beside the random forest", "Add Boost to the models in m.ipynb"),
        (
            Tidying(model="Boost", moved=(0, 2)),
            "Add LightGBM beside the random forest",
            "Add Boost to the models in m.ipynb",
        ),
        (JOINED.undo(), "Use LightGBM instead of a random forest", "Use Boost in m.ipynb"),
    ],
)
def test_a_model_that_joins_her_comparison_is_added_beside_hers(tidying, title, subject):
    changed = graph(REPLACED, tidying)
    proposal = proposal_of(changed)
    assert title_of(RunState(), proposal) == title
    assert [part.title for part in proposal.parts] == [title]
    assert subject_of(BASE, changed) == subject


@pytest.mark.parametrize(
    ("texts", "tidying", "is_advised"),
    [
        pytest.param(REPLACED, Tidying(), False, id="replaced"),
        pytest.param({"2": "m = Forest(max_depth=8, random_state=0)"}, Tidying(), False, id="seeded"),
        pytest.param({"2": "m = Forest(max_depth=8, random_state=None)"}, Tidying(), True, id="only tuned"),
        pytest.param({"3": "other = Forest(random_state=0)"}, Tidying(), True, id="another is seeded"),
        pytest.param({"2": "", "3": "m = Forest()\nother = Forest()"}, Tidying(), True, id="moved"),
        pytest.param(REPLACED, JOINED, True, id="hers stays"),
    ],
)
def test_she_is_advised_to_seed_her_model_only_if_it_still_has_no_seed(texts, tidying, is_advised):
    state = SimpleNamespace(versions=[SimpleNamespace(dag=BASE)])
    model = ModelFacts("Forest", place=CodePlace(cell=2))
    evidence = _without_settled_seed(state, proposal_of(graph(texts, tidying)), EVIDENCE, model)
    assert evidence.found == (EVIDENCE.found if is_advised else OTHERS)
