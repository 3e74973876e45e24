"""Earlier releases revised only with `proposes="ProposalRejected"`. The tape is of `play`, under release 76faa2cc."""

from pathlib import Path

import hexdag_lab as hx
from tests.agents.conftest import NEEDS_MODELS, clean, load

TAPE = Path(__file__).with_name("revision_of_76faa2cc.jsonl")


def judge(context):
    return bool(context.proposal.in_reply_to) or hx.Ballot("request_changes", "Be strict.")


def play(**model):
    events = {"NodeSucceeded:load", "ProposalRejected"}
    with hx.Lab(pool="inline", store="memory://", catalog=hx.Catalog(clean), policy=hx.Majority()) as lab:
        lab.add_agent(hx.Agent("judge", vote=judge))
        lab.add_agent(hx.LLMAgent("scout", model="scripted", role="executor", votes=False, proposes=events, **model))
        run = lab.start(hx.Dag.of(load))
        run.wait(60)
        return dict(run.dag.nodes["clean_1"].params), len(run.proposals)


@NEEDS_MODELS
def test_a_recorded_revision_plays_once_also_after_an_answer_that_did_not_fit_the_old_form(serve):
    assert play(url=serve("not asked").url, rehearse=TAPE) == ({"strict": True}, 2)
