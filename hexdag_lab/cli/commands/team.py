"""Commands for the team of a study: `invite`, `leave-study`, `note`, `flag` and `unflag`."""

from __future__ import annotations

import argparse
import shutil
from collections.abc import Iterator
from contextlib import contextmanager

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.agents.assistants import hosts
from hexdag_lab.agents.assistants.command.programs import PROGRAMS
from hexdag_lab.cli.named_agents import named_agents
from hexdag_lab.cli.parser import Commands, screen
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine.studies.team import check_invitation
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.studies.terms import is_study, parent_of
from hexdag_lab.lab import Experiment, Study
from hexdag_lab.lab.agents.invitation import invited
from hexdag_lab.lab.file_support import built_in_names
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.support.judge_registry import JUDGE_AGENTS

from .studies import POOL, chosen_study, leading_lab


def add(commands: Commands) -> None:
    """Add them to the parser."""
    invite = commands.add("invite", _invite, "let another agent work in an open study")
    leave = commands.add("leave-study", _leave, "end one agent's work in a study")
    note = commands.add("note", _note, "leave a note for a study's agents and reviewers")
    flag = commands.add("flag", _flag, "object to an experiment")
    unflag = commands.add("unflag", _unflag, "take back your flag; the owner overrules all flags")
    for command in (invite, leave, note, flag, unflag):
        command.add_argument("study", help="its id, or that of its run for the latest study")
        command.add_argument("--by", help="who does it; default: your login name")
        command.add_argument("--pool", default="dask", help=POOL)
    text = "a member of the lab, an assistant that you start (as for mcp --install), or an agent as for improve --with"
    invite.add_argument("name", help=text)
    invite.add_argument("--url", help="the address of an OpenAI-compatible server that has the model")
    invite.add_argument("--key", metavar="VARIABLE", help="the environment variable with the key for --url")
    invite.add_argument("--cost", type=float, metavar="AMOUNT", help="its cost limit")
    note.add_argument("text", help="what you have found")
    for command in (flag, unflag):
        command.add_argument("experiment", help="its id, such as e3")
    flag.add_argument("--reason", required=True, help="what is wrong with it")


@contextmanager
def _open_study(options: argparse.Namespace) -> Iterator[Study]:
    options.run = parent_of(options.study)
    with leading_lab(options) as lab:
        runs = [row.id for row in lab.runs()]
        if options.run not in runs:
            fix = f"name one of {listed(runs, most=8)}" if runs else "start one with hexdag-lab improve FILE"
            raise Refused(f"there is no run {options.run!r}", rule="unknown-run", fix=fix)
        yield chosen_study(lab.attach(options.run), options.study if is_study(options.study) else None)


def _invite(options: argparse.Namespace) -> int:
    from hexdag_lab.cli.follow_study import print_proposal

    with _open_study(options) as study:
        if study.state is not None:
            check_invitation(study.feed.state, options.by or study.agent)
        connection_of(study.lab).hands_over = True  # this process ends at once, so the leader asks the agent
        agent = _newcomer(study, options)
        proposal = study.invite(agent, by=options.by)
        if proposal.state is not ProposalState.APPLIED:
            print_proposal(study.lab, study.run, proposal.id, screen())
            return 1 if proposal.terminal else 0
        print(f"{name_of(agent)} has joined study {study.id}")
        if study.lab.leads:
            print(f"`hexdag-lab attach {study.run.id}` continues the study")
    return 0


def _newcomer(study: Study, options: argparse.Namespace) -> Agent | str:
    name: str = options.name
    if name in study.run.agents or name in invited(connection_of(study.lab)):
        return name
    if name in hosts.HOSTS:
        study.lab.invite(name, name)
        return name
    known_names = (*built_in_names(), *JUDGE_AGENTS, *PROGRAMS)
    if name.isidentifier() and not (name in known_names or options.url or shutil.which(name)):
        others = ", ".join(dict.fromkeys([*built_in_names(), *PROGRAMS, *hosts.HOSTS]))
        fix = f'add it in Python with lab.invite("{name}", None), or name one of {others} or a model'
        raise Refused(f"{name!r} is no member of this lab", rule="stranger", fix=fix)
    try:
        team = named_agents(argparse.Namespace(**vars(options), named=[name], agents=study.run.agents, reviewer=[]))
    except ValueError as error:
        raise ValueError(f"{name!r} is no member of this lab, and cannot be started: {error}") from None
    assert team is not None
    return team[-1]


def _leave(options: argparse.Namespace) -> None:
    from hexdag_lab.cli.follow_study import conclude

    with _open_study(options) as study:
        study.leave(by=options.by)
        conclude(study.lab, study)
        print(f"{options.by or study.agent} has left; study {study.id}: {study.status}")


def _note(options: argparse.Namespace) -> None:
    with _open_study(options) as study:
        study.note(options.text, by=options.by)
        print(f"noted in study {study.id}")


def _flag(options: argparse.Namespace) -> None:
    with _open_study(options) as study:
        experiment = study.experiment(options.experiment)
        proposal = study.proposal
        was_open = proposal is not None and not proposal.terminal
        experiment.flag(options.reason, by=options.by)
        _print_standing(study, experiment)
        if experiment.record.is_cleared and not experiment.set_aside:
            print("The owner has overruled its flags.")
        elif not experiment.set_aside:
            print("To set it aside takes the owner's flag, or flaggers with more trust than its author.")
        if proposal is not None and was_open and proposal.terminal:
            print(f"proposal {proposal.id} is {proposal.state}")


def _unflag(options: argparse.Namespace) -> None:
    with _open_study(options) as study:
        experiment = study.experiment(options.experiment)
        experiment.unflag(by=options.by)
        _print_standing(study, experiment)


def _print_standing(study: Study, experiment: Experiment) -> None:
    standing = "is set aside" if experiment.set_aside else "counts"
    print(f"{experiment.id} {standing}, and the best is {study.best.id}")
    if others := [other.id for other in study.experiments if other.set_aside and other != experiment]:
        print(f"Set aside, with all that builds on them: {listed(others, most=8)}")
