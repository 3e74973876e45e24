"""Commands for studies: `improve`, `experiments`, `submit`, and those that stop, discard, extend and finish."""

from __future__ import annotations

import argparse
import json
import sys
from contextlib import nullcontext, redirect_stdout, suppress
from pathlib import Path
from typing import Any, cast

from hexdag_lab.cli.named_agents import add_options, named_agents
from hexdag_lab.cli.parser import Commands, improving_lab, must_exist, node_parameter, pair, screen, watched
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.sandbox import UNCONFINED, Sandbox
from hexdag_lab.core.studies.terms import DEFAULT_COST, DEFAULT_EXPERIMENTS, NIGHT, describe_limit, experiment_limit
from hexdag_lab.lab import Experiment, Lab, Run, Study
from hexdag_lab.support.judge_registry import has_judge, load_part
from hexdag_lab.support.text_files import read_text

POOL = '"dask", "inline" or a scheduler, if no process leads'
USAGE = "%(prog)s (FILE | RUN OBJECTIVE) [OPTIONS] [-- SCRIPT'S ARGS]"
RUN_USAGE = "%(prog)s RUN OBJECTIVE [OPTIONS]"
SANDBOX_FLAGS = ("read", "env", "network", "gpu", "memory", "shared_memory")


def add(commands: Commands) -> None:
    """Add them to the parser."""
    subjects = "a notebook, a script or a run" if has_judge() else "a run"
    improve = commands.add("improve", _improve, f"let agents improve the score of {subjects}")
    improve.usage = USAGE if has_judge() else RUN_USAGE
    improve.set_defaults(usage_error=improve.error, script_args=())
    # Each text fits one line of 80 columns, so that the help fits two screens.
    improve._option_string_actions["--help"].help = argparse.SUPPRESS  # its reader has found it
    study = improve.add_argument_group()
    _add_file_options(study)
    add_options(improve, study)
    _add_terms(study)
    _add_sandbox_options(improve.add_argument_group("what experiments may access"))
    improve.add_argument("--detach", action="store_true", help="work in the background, by default for 8 hours")
    improve.add_argument("--blobs", metavar="URL", help="storage that workers share; default: send through Dask")
    ledger = commands.add("experiments", _experiments, "list the experiments of a study, or show one of them", "run")
    ledger.add_argument("experiment", nargs="?", help='show its diff, error and output: an id such as e3, or "best"')
    ledger.add_argument("--follow", action="store_true", help="show each experiment as it ends, until the study ends")
    submit = commands.add("submit", _submit, "try a change in a study, and print its score", "run")
    many: dict[str, Any] = {"action": "append", "default": []}
    submit.add_argument("--code", **many, metavar="NODE=FILE", help="a file with the node's function; repeatable")
    submit.add_argument("--cell", **many, metavar="NUMBER=FILE", help="a file with a cell's new text; repeatable")
    submit.add_argument("--file", **many, metavar="PATH=NEW", help="a file with a module's new text; repeatable")
    submit.add_argument("--param", **many, metavar="NODE.NAME=VALUE", help="a value, as JSON or text; repeatable")
    submit.add_argument("--remove", **many, metavar="NODE", help="a node to remove; repeatable")
    submit.add_argument("--base", default="best", help='what to change: "best" (the default), "baseline" or an id')
    submit.add_argument("--reason", default="", help="the idea behind it")
    stop = commands.add("stop-study", _stop, "end a study without a proposal", "run")
    finish = commands.add("finish-study", _finish, "end a study, and propose an experiment with its evidence", "run")
    finish.add_argument("experiment", nargs="?", help='its id, or "simplest"; default: the best')
    text = "leave this part out of its proposal, by number or title; repeatable"
    finish.add_argument("--without", action="append", default=[], metavar="PART", help=text)
    steering = (stop, finish, *_add_interventions(commands))
    for command in (ledger, submit, *steering):
        command.add_argument("--study", metavar="ID", help="such as s1; default: the run's latest study")
    for command in (improve, submit, *steering):
        command.add_argument("--by", help="who does it; default: your login name")
        command.add_argument("--pool", default="dask", help=POOL)
    for command in (improve, submit):
        command.add_argument(
            "--no-wait", dest="wait", action="store_false", help="return without waiting for it to end"
        )
    for command in (improve, ledger, submit, finish):
        command.add_argument("--json", action="store_true", help="print the result as JSON")
    # A heading of their own would take the help beyond two screens.
    study._group_actions += improve._optionals._group_actions
    improve._optionals._group_actions.clear()


def _add_interventions(commands: Commands) -> tuple[argparse.ArgumentParser, ...]:
    stop = commands.add("stop-experiment", _stop_experiment, "stop a running experiment; its study continues", "run")
    discard = commands.add("discard", _discard, "strike out an experiment, and all that are built on it", "run")
    for command in (stop, discard):
        command.add_argument("experiment", help="its id, such as e3")
    discard.add_argument("--reason", default="", help="why its score cannot be trusted")
    extend = commands.add("extend-study", _extend, "add to a study's limits, and reopen it if it has ended", "run")
    extend.add_argument("--experiments", type=int, default=0, metavar="N", help="how many more experiments")
    extend.add_argument("--seconds", type=float, default=0, help="how much more time")
    extend.add_argument("--cost", type=float, default=0, metavar="DOLLARS", help="how much more for calls of models")
    return stop, discard, extend


def _add_file_options(group: argparse._ArgumentGroup) -> None:
    add = group.add_argument
    add("run", metavar="FILE|RUN", help="a .ipynb or .py file, or the id of a run")
    add("--check", action="store_true", help="only run the file and print the plan")
    add("--yes", action="store_true", help="start without asking; this never approves a change")
    add("--score", metavar="CELL:METRIC", help="cell, metric or both; default: of the model you use")
    add("--cells", metavar="A-B", help="cells or lines to change; default: table to score")
    text = "the files that may change; for a run, the nodes"
    add("--may-change", action="extend", type=_names, metavar="NAME,…", help=text)
    text = "use it although it tells the label; repeatable"
    add("--allow-column", action="append", default=[], metavar="NAME", help=text)
    text = "one that is not known when you predict; repeatable"
    add("--hide-column", action="append", default=[], metavar="NAME", help=text)
    add("--keep-model", action="store_true", help="the built-in agents keep your kind of model")
    add("--change-inputs", action="store_true", help="they may add features to a model that other code loads")
    add("--folds", type=int, metavar="N", help="for an experiment; default: 4, or 1 for a slow model")
    add("--in-place", action="store_true", help="no private copy: the file's writes and deletes count")
    add("--again", action="store_true", help="end its study, and measure the change on today's data")
    if not has_judge():
        _show_only_runs(group)


def _show_only_runs(group: argparse._ArgumentGroup) -> None:
    """Hide the options for files. They are still parsed, so that whoever passes them learns what to install."""
    actions = {action.dest: action for action in group._group_actions}
    for action in actions.values():
        action.help = argparse.SUPPRESS
    actions["run"].metavar = "RUN"
    actions["run"].help = "the id of a run"
    actions["may_change"].help = "the nodes that may change"


def _add_terms(group: argparse._ArgumentGroup) -> None:
    add = group.add_argument
    add("--agents", action="extend", type=_names, metavar="NAME,…", help='members who may experiment; "" for only you')
    add("--goal", default="", metavar="TEXT", help="what the agents should know and try")
    add("--seconds", type=float, help="default: 3 minutes; with other agents or limits, 8 h")
    add("--experiments", type=int, metavar="N", help=f"default: {DEFAULT_EXPERIMENTS}, or no limit with --seconds")
    add("--timeout", type=float, default=600, metavar="SECONDS", help="for one experiment; default: %(default)s")
    text = "fits of random code for the verdict; default: 5"
    add("--repeats", type=int, metavar="N", help=text)
    add("objective", nargs="?", metavar="OBJECTIVE", help="for a run: the node with the score, or NODE.KEY")
    add("--holdout", metavar="NODE[.KEY]", help="for a run: a node like the objective, on other data")
    add("--best", choices=["min", "max"], help="for a run: which is better; default: from the node")
    add("--rows", action="store_true", help="for a run: all agents may read the wrong rows")


def _add_sandbox_options(group: argparse._ArgumentGroup) -> None:
    add = group.add_argument
    add("--read", action="append", default=[], metavar="PATH", help="a file or folder; repeatable")
    add("--env", action="extend", type=_names, default=[], metavar="NAME,…", help="environment variables")
    add("--network", action="store_true", help="the network, and the servers on this machine")
    add("--gpu", action="store_true", help="the machine's GPUs")
    add("--memory", metavar="SIZE", help="for each, such as 4GB; default: half of the machine's")
    add("--shared-memory", action="store_true", help="the machine's, if they cannot have a private one")
    add("--no-sandbox", action="store_true", help="everything: they run with your permissions")


def _names(text: str) -> list[str]:
    return [name.strip() for name in text.split(",") if name.strip()]


def _sandbox(options: argparse.Namespace) -> Sandbox | bool:
    allowed = {name: getattr(options, name) for name in SANDBOX_FLAGS}
    if not options.no_sandbox:
        return Sandbox(**allowed)
    if flags := [f"--{name.replace('_', '-')}" for name, value in allowed.items() if value]:
        raise ValueError(f"{flags[0]} describes the sandbox, and --no-sandbox turns it off; leave one of them out")
    return False


def _improve(options: argparse.Namespace) -> int:
    from hexdag_lab.cli.follow_study import follow_opening, print_proposal, say_detached

    sandbox = _sandbox(options)
    options.agents = named_agents(options)
    is_file = options.run.lower().endswith((".py", ".ipynb"))
    if options.objective is None and (is_file or not options.may_change):
        return _improve_file(options, sandbox)
    if options.objective is None or not options.may_change:
        options.usage_error("the study of a run needs an objective and --may-change")
    of_model = ("allow_column", "hide_column", "keep_model", "change_inputs")
    of_file = ("score", "cells", "folds", "yes", "check", "in_place", "again", *of_model, "reviewer")
    if flags := [name for name in of_file if getattr(options, name)]:
        options.usage_error(f"--{flags[0].replace('_', '-')} is for a notebook or a script, and not for a run")
    must_exist(options.store)
    options.started = options.run
    with improving_lab(options) as lab:
        with redirect_stdout(sys.stderr) if options.json else nullcontext():
            run = lab.attach(options.run)
            try:
                study = _open(run, options, sandbox)
            except Refused as refused:
                if refused.rule != "sandbox":
                    raise
                _ask_to_go_unconfined(refused)
                study = _open(run, options, False)
            if options.detach and (study.state is not None or not study.opening.terminal):
                print_proposal(lab, run, study.opening.id, screen())
                say_detached(study, f"hexdag-lab attach {run.id}")
            else:
                follow_opening(lab, run, study, screen(), wait=options.wait)
        if options.json:
            _print_json(_as_data(lab, study))
        return 1 if study.state is None and study.opening.terminal else 0


def _improve_file(options: argparse.Namespace, sandbox: Sandbox | bool) -> int:
    options.continues = ""
    if flags := [name for name in ("best", "holdout", "rows") if getattr(options, name)]:
        options.usage_error(f"--{flags[0]} is for a run, with an objective and --may-change")
    with redirect_stdout(sys.stderr) if options.json else nullcontext():
        code, data = load_part("improve")(options, sandbox, _ask_to_go_unconfined, _as_data)
    if options.json:
        _print_json(data)
    return cast(int, code)


def _open(run: Run, options: argparse.Namespace, sandbox: Sandbox | bool) -> Study:
    experiments, seconds = limits_of(options)
    with redirect_stdout(None):  # the card has these remarks
        return run.improve(
            options.objective,
            may_change=options.may_change,
            best=options.best,
            holdout=options.holdout,
            agents=options.agents,
            goal=options.goal,
            experiments=experiments,
            seconds=seconds,
            timeout=options.timeout,
            sandbox=sandbox,
            repeats=options.repeats,
            cost=DEFAULT_COST if options.cost is None else options.cost,
            rows=options.rows,
            by=options.by,
        )


def _ask_to_go_unconfined(refused: Refused) -> None:
    """Raise `Refused` unless the person at the terminal agrees."""
    if _has_terminal():
        print(f"{safe(refused.message)}\n{UNCONFINED}")
        with suppress(EOFError):
            if input("Run the experiments without a sandbox? [y/N] ").strip().lower() in ("y", "yes"):
                return
    raise Refused(refused.message, rule=refused.rule, fix=refused.fix.replace("sandbox=False", "--no-sandbox"))


def _has_terminal() -> bool:
    return sys.stdin.isatty() and sys.stdout.isatty()


def _experiments(options: argparse.Namespace) -> None:
    from hexdag_lab.cli.follow_study import follow_study, status
    from hexdag_lab.views.render import terminal_study

    with watched(options.store) as lab:
        study = chosen_study(lab.open_run(options.run), options.study)
        one = None if options.experiment is None else study.experiment(options.experiment)
        if options.follow:
            with redirect_stdout(sys.stderr) if options.json else nullcontext():
                follow_study(
                    lab,
                    study,
                    screen(),
                    until=lambda: one is not None and one.state is not NodeState.RUNNING,
                    list_all=True,
                )
        if options.json:
            _print_json(_as_data(lab, study) if one is None else _in_detail(one))
        elif one is not None:
            screen().print(terminal_study.experiment(study, one), soft_wrap=True)
        else:
            if not options.follow and study.state is not None:
                screen().print(terminal_study.ledger(study, screen().width))
            screen().print(terminal_study.summary(study, status(lab, study)), soft_wrap=True)


def _submit(options: argparse.Namespace) -> int:
    from hexdag_lab.cli.follow_study import conclude, wait_for
    from hexdag_lab.views.render import terminal_study

    code = {node: read_text(Path(file)) for node, file in (pair(text, "--code") for text in options.code)}
    params: dict[str, dict[str, Any]] = {}
    for node, parameter, value in (node_parameter(text, "--param") for text in options.param):
        params.setdefault(node, {})[parameter] = value
    cells: dict[Any, str] = {cell: read_text(Path(file)) for cell, file in (pair(t, "--cell") for t in options.cell)}
    files = {path: read_text(Path(file)) for path, file in (pair(text, "--file") for text in options.file)}
    if not (code or cells or files or params or options.remove):
        raise ValueError("this experiment changes nothing; give --code, --param or --remove, or --cell or --file")
    with leading_lab(options) as lab:
        study = chosen_study(lab.attach(options.run), options.study)
        one = study.submit(
            code=code,
            cells=cells or None,
            files=files or None,
            params=params,
            remove=options.remove,
            base=options.base,
            reason=options.reason,
            by=options.by,
        )
        if options.wait:
            wait_for(lab, study, lambda: one.state is not NodeState.RUNNING)
            conclude(lab, study)
        if options.json:
            _print_json(_in_detail(one))
        else:
            screen().print(terminal_study.experiment(study, one, with_diff=False), soft_wrap=True)
        return 1 if one.state is NodeState.FAILED else 0


def _stop(options: argparse.Namespace) -> None:
    from hexdag_lab.cli.follow_study import conclude

    with leading_lab(options) as lab:
        study = chosen_study(lab.attach(options.run), options.study)
        study.stop(options.by)
        conclude(lab, study)
        print(f"study {study.id}: {study.status}")


def _stop_experiment(options: argparse.Namespace) -> None:
    from hexdag_lab.cli.follow_study import conclude
    from hexdag_lab.views.render import terminal_study

    with leading_lab(options) as lab:
        study = chosen_study(lab.attach(options.run), options.study)
        experiment = study.experiment(options.experiment)
        experiment.stop(by=options.by)
        conclude(lab, study)
        screen().print(terminal_study.line(study, experiment), soft_wrap=True)


def _discard(options: argparse.Namespace) -> None:
    with leading_lab(options) as lab:
        study = chosen_study(lab.attach(options.run), options.study)
        experiment = study.experiment(options.experiment)
        experiment.discard(options.reason, by=options.by)
        print(f"{experiment.id} is discarded, and the best is {study.best.id}")


def _extend(options: argparse.Namespace) -> int:
    from hexdag_lab.cli.follow_study import print_proposal, status

    if not (options.experiments or options.seconds or options.cost):
        raise ValueError("say how much to add, as with --seconds 600, --experiments 20 or both")
    with leading_lab(options) as lab:
        run = lab.attach(options.run)
        study = chosen_study(run, options.study)
        proposal = study.extend(
            experiments=options.experiments, seconds=options.seconds, cost=options.cost, by=options.by
        )
        if proposal.state is not ProposalState.APPLIED:
            print_proposal(lab, run, proposal.id, screen())
            return 1 if proposal.terminal else 0
        how = f"open; continue with hexdag-lab attach {run.id}" if lab.leads else status(lab, study)
        print(f"study {study.id} may make {describe_limit(study.terms.experiments)}, and is {how}")
    return 0


def _finish(options: argparse.Namespace) -> None:
    from hexdag_lab.cli.follow_study import print_proposal

    with leading_lab(options) as lab:
        run = lab.attach(options.run)
        study = chosen_study(run, options.study)
        proposal = study.propose(options.experiment, without=options.without, by=options.by)
        if options.json:
            _print_json(_as_data(lab, study))
        else:
            print_proposal(lab, run, proposal.id, screen())


def leading_lab(options: argparse.Namespace) -> Lab:
    """A lab that leads if no other process does."""
    must_exist(options.store)
    options.started = options.run
    return Lab(pool=options.pool, store=options.store)


def chosen_study(run: Run, name: str | None) -> Study:
    """The study that `--study` names, or the latest."""
    studies = run.studies
    if not studies:
        fix = f"hexdag-lab improve {run.id} OBJECTIVE --may-change NODE"
        raise Refused(f"run {run.id} has no study", rule="unknown-study", fix=fix)
    for study in reversed(studies):
        if name in (None, study.id, study.id.removeprefix(run.id)[1:]):
            return study
    fix = f"use one of {', '.join(study.id for study in studies)}"
    raise Refused(f"there is no study {name!r} in run {run.id}", rule="unknown-study", fix=fix)


def _as_data(lab: Lab, study: Study) -> dict[str, Any]:
    from hexdag_lab.cli.follow_study import status

    state, proposal = study.state, study.proposal
    evidence = None if proposal is None else proposal.evidence
    return {
        "study": study.id,
        "status": status(lab, study),
        "open": study.open,
        "opening": study.opening.id,
        "terms": study.terms.lines(),
        **_file_data(study),
        "objective": study.terms.label,
        "baseline": study.terms.baseline.mean,
        "best": None if state is None else state.best,
        "simplest": None if state is None else study.simplest.id,
        "idle": study.idle,
        "experiments": [one.to_dict() | {"params": one.params} for one in study.experiments],
        "control": None if state is None else study.control.to_dict(),
        "warnings": study.warnings,
        "errors": study.errors,
        "notes": [{"by": note.by, "text": note.text, "study": note.study} for note in study.notes],
        "flags": {experiment.id: experiment.flags for experiment in study.experiments if experiment.flags},
        "proposal": None if proposal is None else proposal.id,
        "evidence": None if evidence is None else evidence.to_dict(),
    }


def _file_data(study: Study) -> dict[str, Any]:
    if study.plan is None:
        return {}
    return {"run": study.run.id, "plan": study.plan.to_dict(), "cells": study.cells, "files": study.files}


def _in_detail(one: Experiment) -> dict[str, Any]:
    return one.to_dict() | {"params": one.params, "diff": one.diff, "traceback": one.traceback, "output": one.output}


def _print_json(data: dict[str, Any]) -> None:
    print(json.dumps(data, indent=1, default=repr))


def limits_of(options: argparse.Namespace) -> tuple[int, float]:
    """Return the number of experiments and the seconds that were asked for, or else those of a night."""
    experiments = experiment_limit(options.experiments, options.seconds)
    return experiments, NIGHT if options.seconds is None else options.seconds
