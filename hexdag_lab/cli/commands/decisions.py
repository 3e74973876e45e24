"""Commands about decisions: `vote`, `try`, `test`, `answer`, `judge`, `trust`, `simulate-votes`."""

from __future__ import annotations

import argparse
import json
import shlex
import warnings
from pathlib import Path
from typing import Any

from hexdag_lab.cli.call_editing import assignments, edit_argument
from hexdag_lab.cli.parser import Commands, given, screen, watched
from hexdag_lab.core.base.errors import AlreadyDecided, HexdagError, Refused
from hexdag_lab.core.machine.explain.listeners import listening_alert
from hexdag_lab.core.machine.explain.standing import revision_notes
from hexdag_lab.core.machine.proposals.renewal import renewal_id
from hexdag_lab.core.machine.queues.case_offer import DEFAULT_CASES
from hexdag_lab.core.machine.steps.doubts import with_same_cause
from hexdag_lab.core.proposals.proposal import run_of
from hexdag_lab.core.proposals.tool_call import NEW_MESSAGE, REPLACED
from hexdag_lab.core.votes.ballot import choice_of
from hexdag_lab.lab import Lab
from hexdag_lab.lab.admin.saved_votes import count_saved_votes
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.proposal import BallotOptions, Voted
from hexdag_lab.support.text_files import read_text
from hexdag_lab.views.model.questions import typed_result

VOTER = 'one or several voters: "right=0.6 count=4 name=bot trust=0.5 family=gpt together=0.8"; repeatable'
_SIMULATE_ONE = "hexdag-lab simulate-votes --voter"
SIMULATE = f'{_SIMULATE_ONE} "name=ann right=0.8" --voter "name=bot right=0.6 count=4"'


def add(commands: Commands) -> None:
    """Add them to the parser."""
    vote = commands.add("vote", _vote, "vote on a proposal", "proposal")
    vote.add_argument("choice", help="approve, reject, abstain, request_changes, or 'it was done'")
    vote.add_argument(
        "--set", action="append", default=[], metavar="NAME=VALUE", help="approve a call with this argument corrected"
    )
    vote.add_argument(
        "--edit", action="append", default=[], metavar="NAME", help="correct this argument in your editor"
    )
    vote.add_argument("--all", action="store_true", help="with 'it was done': also for the tool's other reworded calls")
    vote.add_argument("--reason", default="", help="why")
    vote.add_argument("--by", default=None, help="the agent who votes; default: your login name")
    vote.add_argument(
        "--key", default=None, metavar="FILE", help="sign with this key; default: the lab's key for the agent"
    )
    vote.add_argument(
        "--most-lost", type=float, metavar="SECONDS", help="approve only if at most this much work is discarded"
    )
    vote.add_argument("--most-cost", type=float, metavar="COST", help="approve only if it costs at most this much")
    vote.add_argument("--renew", action="store_true", help="renew an expired proposal, and vote on it")
    trial = commands.add("try", _try, "run the nodes of a proposal once before the vote", "proposal")
    trial.add_argument("--by", default=None, help="the person who tries it; default: your login name")
    trial.add_argument(
        "--no-sample", dest="sample", action="store_false", help="run on all data, even if the node has a sample"
    )
    test = commands.add("test", _test, "test a queue's proposal on past cases, in a dry run", "proposal")
    test.add_argument("--cases", type=int, default=DEFAULT_CASES, help="besides the rated ones; default: %(default)s")
    test.add_argument("--budget", type=float, metavar="DOLLARS", help="fund the test with up to this much")
    test.add_argument("--estimate", action="store_true", help="only print its size and its price")
    test.add_argument("--show", metavar="KEY", help="only print this case of its last test, on both sides")
    test.add_argument("--yes", action="store_true", help="start although tools without @hx.tool would really run")
    test.add_argument("--by", default=None, help="the person who tests it; default: your login name")
    answer = commands.add("answer", _answer, "answer a node's question", "question")
    answer.add_argument("value", help="one of its options, free text, or JSON for a form")
    answer.add_argument("--result", default="", help="with 'it was done' or 'keep it': the result, as JSON or text")
    answer.add_argument("--all", action="store_true", help="also answer the open questions with the same cause")
    answer.add_argument("--by", default=None, help="the agent who answers; default: your login name")
    answer.add_argument(
        "--key", default=None, metavar="FILE", help="sign with this key; default: the lab's key for the agent"
    )
    judge = commands.add("judge", _judge, "record whether a decided proposal was good, or would have been", "proposal")
    judge.add_argument("turned", choices=["good", "bad"], help="how the change turned out")
    judge.add_argument("--reason", default="", help="why")
    judge.add_argument("--by", default=None, help="the agent who judges; default: your login name")
    commands.add("trust", _trust, "show how often an agent has been right, with the evidence", "agent")
    simulate = commands.add(
        "simulate-votes", _simulate, "simulate how often each policy is right, for voters that you describe"
    )
    simulate.add_argument("file", nargs="?", help="YAML or JSON: a list of voters, as in --voter")
    simulate.add_argument("--voter", action="append", default=[], metavar="WORDS", help=VOTER)
    simulate.add_argument("--past", type=int, default=100, help="proposals with a known outcome; default: %(default)s")
    simulate.add_argument("--good", type=float, default=0.5, help="share of good proposals; default: %(default)s")
    for error, what in (("accept", "accepting a bad proposal"), ("reject", "rejecting a good one")):
        text = f"what {what} costs; default: %(default)s"
        simulate.add_argument(f"--cost-false-{error}", type=float, default=1, metavar="COST", help=text)
    simulate.add_argument("--seed", type=int, default=0, help="the seed for random numbers; default: %(default)s")


def _vote(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        if options.key:
            connection_of(lab).keys.hold(options.by or lab.owner.id, options.key)
        if (options.set or options.edit) and ("," in options.proposal or choice_of(options.choice) != "approve"):
            raise ValueError("--set and --edit go with the approval of one call: hexdag-lab vote ID approve --set …")
        if "," in options.proposal:
            _vote_on_calls(lab, options)
        else:
            _vote_on(lab, options.proposal, options)


def _vote_on_calls(lab: Lab, options: argparse.Namespace) -> None:
    ids = list(dict.fromkeys(id_.strip() for id_ in options.proposal.split(",")))
    for id_ in ids:
        if lab.proposal(id_).kind != "tool_call":
            raise Refused(f"{id_} is no call of a tool", rule="no-tool-call", fix="vote on it alone")
    late = []
    for id_ in ids:
        try:
            _vote_on(lab, id_, options, in_bulk=len(ids) > 1)
        except AlreadyDecided as error:
            late.append(f"{id_} (replaced, because {NEW_MESSAGE})" if error.rule == REPLACED else id_)
    if late:
        raise Refused(f"decided before your vote: {', '.join(late)}", rule="decided", fix="see hexdag-lab inbox")


def _vote_on(lab: Lab, id_: str, options: argparse.Namespace, *, in_bulk: bool = False) -> None:
    about = BallotOptions(
        most_lost=options.most_lost, most_cost=options.most_cost, in_bulk=in_bulk, for_all=options.all
    )
    about["arguments"] = _new_arguments(lab, id_, options)
    if options.renew:
        old = lab.proposal(id_)
        new = old.renew(options.by or lab.owner, options.choice, options.reason, via="key", **about)
        voted_on, said = renewal_id(old.id), new if isinstance(new, Voted) else None
    else:
        proposal = lab.proposal(id_)
        said = proposal.vote(options.by or lab.owner, options.choice, options.reason, via="key", **about)
        voted_on = proposal.id
    run = run_of(voted_on)
    if said and said.waits and not count_saved_votes(connection_of(lab), run, options.by or lab.owner.id):
        print(f"{id_}: {said}")
        return
    proposal = lab.proposal(voted_on)
    if said and proposal.run_state.proposals[proposal.id].was_overtaken:
        print(said)
        return
    print(f"{proposal.id}: {proposal.state}, {proposal.tally}")
    if proposal.step is not None and proposal.step.corrected_by:
        print(f"corrected: {proposal.summary}")
    if alert := listening_alert(proposal.run_state, proposal.run_state.proposals[proposal.id]):
        print(f"{alert['headline']}: {alert['details'][0]}")
    if said and not said.waits:
        print(said)
    elif said:
        state = proposal.run_state
        for note in revision_notes(state, state.proposals[proposal.id], options.by or lab.owner.id):
            print(note)


def _new_arguments(lab: Lab, id_: str, options: argparse.Namespace) -> dict[str, Any] | None:
    proposal = lab.proposal(id_)
    texts = assignments(options.set, "--set")
    for name in options.edit:
        texts[name] = edit_argument(proposal, name, options.by or lab.owner.id)
    return proposal.typed_arguments(texts) if texts else None


def _try(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        proposal = lab.proposal(options.proposal)
        found = proposal.try_out(options.by or lab.owner, sample=options.sample, via="key").wait()
        for name, value in found.items():
            print(f"{name} = {value!r}"[:200])


def _test(options: argparse.Namespace) -> None:
    from hexdag_lab.views.session.compared_case import compared_lines

    with watched(options.store) as lab:
        proposal = lab.proposal(options.proposal)
        if options.show is not None:
            print(*compared_lines(lab.open_run(run_of(proposal.id)).view, proposal.id, options.show), sep="\n")
            return
        offer = proposal.estimate_test(options.cases, budget=options.budget, by=options.by)
        print(offer.text, flush=True)
        if options.estimate:
            return
        if offer.unmarked and not options.yes:
            raise Refused("the test has not started", rule="unmarked", fix="add --yes if these tools only read")
        with warnings.catch_warnings(action="ignore", category=UserWarning):  # the offer has said it
            test = proposal.test(options.cases, budget=options.budget, by=options.by, via="key")
        print(test.wait())
        print("Add --show KEY to open a case.")


def _answer(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        if options.key:
            connection_of(lab).keys.hold(options.by or lab.owner.id, options.key)
        if options.all and options.result:
            raise ValueError("a result belongs to one call; leave out --all or --result")
        others = _with_same_cause(lab, options.question) if options.all else []
        _answer_one(lab, options.question, options)
        for id_ in others:
            try:
                _answer_one(lab, id_, options)
            except AlreadyDecided as late:
                print(f"{id_}: {late.message}")


def _with_same_cause(lab: Lab, id_: str) -> list[str]:
    handle = lab.question(id_)
    state = handle.run_state
    return [other.id for other in with_same_cause(state.questions[handle.id], state.open_questions())]


def _answer_one(lab: Lab, id_: str, options: argparse.Namespace) -> None:
    said = lab.question(id_).answer(options.by or lab.owner, options.value, "key", result=typed_result(options.result))
    question = lab.question(id_)
    print(f"{question.id}: {said or f'{question.state}, {question.answered_by} said {json.dumps(question.value)}'}")


def _judge(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        lab.judge(options.proposal, options.turned == "good", options.by or lab.owner, options.reason)
        print(f"{options.proposal}: {lab.proposal(options.proposal).judged}")


def _trust(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        print(lab.trust(options.agent))


def _simulate(options: argparse.Namespace) -> None:
    from rich.table import Table

    from hexdag_lab.testing.simulate import cast_of, policies, simulate_votes

    if not (options.file or options.voter):
        raise ValueError(f"there are no voters; describe them, as in: {SIMULATE}")
    rows = _cast_file(options.file) if options.file else []
    cast = cast_of(
        [*rows, *(dict(given(word, "each word of --voter") for word in words.split()) for words in options.voter)]
    )
    compare = policies(options.cost_false_accept, options.cost_false_reject, options.good)
    table = Table("policy", "accuracy", "false accepts", "false rejects")
    for found in simulate_votes(cast, compare, past=options.past, good=options.good, seed=options.seed):
        table.add_row(found.policy, *(f"{share:.3f}" for share in found[1:]))
    screen().print(table)


def _cast_file(file: str) -> list[Any]:
    """The voters that a file describes."""
    import yaml

    if "=" in file and not Path(file).exists():
        raise ValueError(f"there is no file {file!r}; to describe a voter: {_SIMULATE_ONE} {shlex.quote(file)}")
    try:
        data = yaml.safe_load(read_text(Path(file)))  # JSON is YAML
    except (yaml.YAMLError, RecursionError) as error:
        raise ValueError(f"{file} is neither YAML nor JSON: {error}") from error
    rows = data.get("voters") if isinstance(data, dict) else data
    if not isinstance(rows, list):
        raise HexdagError(f"{file} has no list of voters; write one such as - {{name: ann, right: 0.8}}")
    return rows
