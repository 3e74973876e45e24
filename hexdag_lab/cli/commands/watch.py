"""Commands that read a lab, also while another process leads it: runs, serve, inbox, diff, replay, story."""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import shlex
import signal
import sys
import threading
import time
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from hexdag_lab.cli.parser import Commands, describe_other_labs, screen, version, watched
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.core.machine.explain.dry_runs import marked, with_goal
from hexdag_lab.core.machine.steps.doubts import with_same_cause
from hexdag_lab.core.proposals.proposal import ProposalState, run_of
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab import Lab
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.run_index import GOING_ON, RunRow
from hexdag_lab.runtime.stores import where
from hexdag_lab.support.judge_registry import has_judge, load_part

MEMBERS_ONLY = "HEXDAG_SERVE_MEMBERS_ONLY"  #: set by JupyterLab's side bar, whose users have not been invited


def add(commands: Commands) -> None:
    """Add them to the parser."""
    commands.add("runs", _runs, "list the runs of the store")
    serve = commands.add("serve", _serve, "start the dashboard, where people watch runs and vote in a browser")
    serve.add_argument("--port", type=int, default=5006, help="0 picks a free one; default: %(default)s")
    serve.add_argument(
        "--agent",
        action="append",
        help="print an address for this member, or for a new person; default: you, or the runs' owner; repeatable",
    )
    text = "for programs: print the addresses as JSON, agent -> address, and stop when standard input closes"
    serve.add_argument("--json", action="store_true", help=text)
    serve.add_argument(
        "--basic-auth", metavar="FILE", help="log in with a password from this JSON file: name -> password"
    )
    serve.add_argument("--oauth-provider", metavar="NAME", help="log in with a provider that Panel supports: github, …")
    for name in ("key", "secret", "redirect-uri"):
        variable = f"PANEL_OAUTH_{name.upper().replace('-', '_')}"
        serve.add_argument(f"--oauth-{name}", metavar="TEXT", help=f"for that provider; default: ${variable}")
    serve.add_argument(
        "--login",
        action="append",
        default=[],
        metavar="LOGIN=AGENT",
        help="the agent for a login; with OAuth, no other login may look; repeatable",
    )
    text = "keep people logged in after a restart; default: the environment variable PANEL_COOKIE_SECRET"
    serve.add_argument("--cookie-secret", metavar="TEXT", help=text)
    text = "also allow pages from this HOST:PORT, such as a proxy"
    serve.add_argument("--allow-origin", action="append", metavar="HOST:PORT", help=text)
    inbox = commands.add("inbox", _inbox, "list open proposals and questions, the most urgent first")
    inbox.add_argument("--full", action="store_true", help="show long reasons in full, and all calls of tools")
    inbox.add_argument("--expired", action="store_true", help="also show expired proposals that can be renewed")
    inbox.add_argument("--of", metavar="NAME", help="the person whose inbox it is; default: your login name")
    inbox.add_argument("--json", action="store_true", help="print the open ones as JSON")
    diff = commands.add("diff", _diff, "show the diff between two versions of a run", "run")
    diff.add_argument("old", type=version, help="the number of a version")
    diff.add_argument("new", type=version, help="the number of another version")
    diff.add_argument("--full", action="store_true", help="in a pipe, also print the code of added and removed nodes")
    code = commands.add("code", _code, "print a version of a run as a Python module", "run")
    code.add_argument("version", type=version, nargs="?", help="the number of a version; default: the latest")
    replay = commands.add("replay", _replay, "list the events of a run, or show its state after one of them", "run")
    replay.add_argument(
        "--at", type=int, default=None, metavar="SEQ", help="show the state of the run after that event"
    )
    text = "show a node's result; for an agent's answer, also its words and code"
    commands.add("result", _result, text, "run", "node")
    commands.add("story", _story, "list what happened to a node", "run", "node")


def _status(row: RunRow) -> str:
    if row.status not in GOING_ON or row.led:
        check = row._asdict().get("goal_check")
        return row.status if check is None else with_goal(row.status, check["met"])
    if row.cases is not None:
        return "not led: hexdag-lab up"
    if row.status == "RUNNING" and row.open and row.done == row.nodes:  # nothing is left to compute
        return "waits for a vote: hexdag-lab inbox"
    return f"{row.status} (orphaned: hexdag-lab attach {row.id})"


def _runs(options: argparse.Namespace) -> None:
    from rich.table import Table

    table = Table("run", "status", "version", "nodes", "open", "by")
    with watched(options.store) as lab:
        rows, survives = lab.runs(), lab.durability.words
        studies = lab.open_studies()
        histories = load_part("file_histories")(lab) if has_judge() else []
        of_files = {run for history in histories for run in history.runs}
        passed = {row.id: _count_passed(lab, row) for row in rows if row.id not in of_files}
    for row in rows:
        # A file's run has our nodes, and its versions are not those of the user's file.
        progress = ("", "") if row.id in of_files else (f"v{row.version}", f"{passed[row.id]}/{row.nodes}")
        if row.cases is not None:
            progress = f"v{row.version}", f"{row.cases.get('done', 0):,}/{sum(row.cases.values()):,} cases"
        table.add_row(row.id, marked(_status(row), row.dry_run), *progress, str(row.open), row.by)
    screen().print(table if rows else f"no runs in {where(options.store)}")
    for history in histories:
        file = os.path.relpath(history.path)
        runs = f", with {listed(history.runs, most=5)}" if history.runs else ""
        text = f"{file} is at v{history[-1].number}{runs}: {shlex.join(['hexdag-lab', 'history', file])}"
        screen().print(safe_line(text), soft_wrap=True, markup=False)
    for study in studies:
        run = parent_of(study.id)
        how = f": hexdag-lab experiments {run}" if study.led else f", but paused: hexdag-lab attach {run}"
        screen().print(f"study {study.id} is open{how}", soft_wrap=True)
    screen().print(f"saved data survives {survives}", style="dim")


def _count_passed(lab: Lab, row: RunRow) -> int:
    """Count the nodes that have passed."""
    # `row.done` also counts failed, blocked and cancelled nodes, so a run that ended badly would look complete.
    if row.status not in (RunStatus.FAILED, RunStatus.CANCELLED):
        return row.done
    try:
        return sum(record.passed for record in connection_of(lab).read(row.id).nodes.values())
    except HexdagError:  # a damaged run hides no other
        return row.done


def _serve(options: argparse.Namespace) -> None:
    from hexdag_lab.views.web import access, dashboard

    given = access.server_options(
        options.basic_auth, options.oauth_provider, options.cookie_secret, key=options.oauth_key,
        secret=options.oauth_secret, redirect_uri=options.oauth_redirect_uri,
    )  # fmt: skip
    logins = access.logins_of(options.login)
    with watched(options.store) as lab:
        if not os.environ.get(MEMBERS_ONLY):
            _add_newcomers(lab, options.agent or ())
        tokens = dashboard.tokens_for(*(options.agent or access.owners(lab.owner.id, (r.by for r in lab.runs()))))
        server = dashboard.serve(lab, tokens, options.port, logins=logins, websocket_origin=_origins(options), **given)
        with contextlib.suppress(KeyboardInterrupt):
            dashboard.run(server, ready=lambda: _print_addresses(options, server.port, tokens))


def _add_newcomers(lab: Lab, names: Iterable[str]) -> None:
    """Add the named people to the open runs, because an address cannot vote without a seat."""
    from hexdag_lab.lab.reviewers import add_to_open_runs, has_seat

    active = [row.id for row in lab.runs() if row.open or row.status in GOING_ON]
    runs = list(dict.fromkeys([*active, *(parent_of(study.id) for study in lab.open_studies())]))
    latest = [row.id for row in lab.runs()[-1:]]
    for name in names:
        if added := add_to_open_runs(connection_of(lab), runs, name):
            print(f"hexdag-lab: {safe_line(name)} is added to {listed(added)}, and can vote there", file=sys.stderr)
        elif name != lab.owner.id and not has_seat(connection_of(lab), runs or latest, name):
            fix = f"lab.add_agent(hx.HumanAgent({name!r})) before a run starts, or start this command again during one"
            print(f"hexdag-lab: {safe_line(name)} has joined no run, and so cannot vote; call {fix}", file=sys.stderr)


def _print_addresses(options: argparse.Namespace, port: int, tokens: dict[str, str]) -> None:
    from hexdag_lab.views.web import access

    addresses = {agent: f"http://127.0.0.1:{port}/?token={token}" for token, agent in tokens.items()}
    if options.json:
        print(json.dumps(addresses), flush=True)
        threading.Thread(target=_until_input_ends, daemon=True).start()
    else:
        print(f"the dashboard of {where(options.store)}; each address votes as the agent named next to it:")
        print(*(f"  {agent}: {address}" for agent, address in addresses.items()), sep="\n", flush=True)
        if prefix := access.hub_prefix():
            print("over JupyterHub, at the address of your hub:")
            paths = (f"  {agent}: {prefix}{port}/?token={token}" for token, agent in tokens.items())
            print(*paths, sep="\n", flush=True)
        if others := describe_other_labs(options.store):
            print(f"hexdag-lab: this is the lab of your working directory; {others}", file=sys.stderr)


def _origins(options: argparse.Namespace) -> list[str] | None:
    """The origins that may connect to the server: its own, and those of --allow-origin."""
    if not options.allow_origin:
        return None
    if options.port == 0:
        raise ValueError("--allow-origin does not work with --port 0; choose a port")
    return [f"127.0.0.1:{options.port}", f"localhost:{options.port}", *options.allow_origin]


def _until_input_ends() -> None:
    """Stop this process when standard input closes, as it does when the parent process ends in any way."""
    while os.read(sys.stdin.fileno(), 4096):  # a buffered read would hold a lock that Python needs to exit
        pass
    os.kill(os.getpid(), signal.SIGINT)


def _inbox(options: argparse.Namespace) -> None:
    from hexdag_lab.core.machine.explain.cancelling import is_owners_cancel
    from hexdag_lab.runtime.publish.run_view import reader_of
    from hexdag_lab.views.model import card_model
    from hexdag_lab.views.model.changed_rows import add_row_texts
    from hexdag_lab.views.render import terminal, terminal_calls
    from hexdag_lab.views.session.card_trials import trial_lines
    from hexdag_lab.views.session.expired import Renewals
    from hexdag_lab.views.session.inbox import OwnDecisions, inbox_groups

    console = screen()
    with watched(options.store) as lab:
        if options.json:
            print(json.dumps(_inbox_as_data(lab), indent=1))
            return
        found = lab.inbox()
        viewer = options.of or lab.owner.id
        own = OwnDecisions(viewer).among(found)
        found.sort(key=lambda handle: not (is_owners_cancel(handle.run_state, handle.id) or handle.id in own))
        groups = inbox_groups(found)
        shown_questions = set[str]()
        for proposal in found:
            if proposal.kind == "tool_call":
                if proposal.id in groups:
                    state, calls = groups[proposal.id]
                    width = min(console.width, terminal.WIDEST_CARD)
                    read = reader_of(lab.proposal(proposal.id))
                    console.print(
                        terminal_calls.calls_card(state, calls, width, viewer, is_full=options.full, read=read)
                    )
                    console.print(terminal_calls.vote_commands(state, calls), style="dim", soft_wrap=True)
                continue
            if proposal.kind == "question":
                if proposal.id not in shown_questions:
                    shown_questions |= _print_question(lab, proposal.id, viewer, is_full=options.full)
                continue
            run = lab.open_run(run_of(proposal.id))
            state = run.view.state
            card = add_row_texts(run, state.proposals[proposal.id])
            terminal.print_card(console, state, card, viewer, read=reader_of(run.view))
            for line in trial_lines(run.view, proposal.id, viewer):
                console.print(line, soft_wrap=True)
            if words := card_model.whole(state, state.proposals[proposal.id], viewer, mark="│ "):
                text = words if options.full else "the text is shortened; hexdag-lab inbox --full shows all of it"
                console.print(text, soft_wrap=True)
            console.print(f"hexdag-lab vote {proposal.id} approve|reject|abstain|request_changes", style="dim")
        console.print(_describe_inbox(len(own), len(found) - len(own), viewer, has_by=bool(options.of)), soft_wrap=True)
        renewals = Renewals().of_lab(lab, lab.runs())
        for state, new in renewals if options.expired else ():
            terminal.print_card(console, state, replace(new, id=new.renews, state=ProposalState.EXPIRED), viewer)
            console.print(f"hexdag-lab vote {new.renews} approve|reject --renew", style="dim")
        if renewals and not options.expired:
            console.print(f"{len(renewals)} expired, and can be renewed: hexdag-lab inbox --expired", style="dim")


def _describe_inbox(own: int, others: int, viewer: str, *, has_by: bool) -> str:
    if not own and not others:
        return "no open proposals or questions"
    text = f"{counted(own, 'decision')} {'waits' if own == 1 else 'wait'} for {viewer}"
    if others:
        text += f", and {others:,} for others"
    if has_by and own:
        text += f"; add --by {shlex.quote(viewer)} to these commands"
    elif not has_by and not own:
        text += "; --of NAME shows their inbox"
    return safe_line(text)


def _print_question(lab: Lab, id_: str, viewer: str, *, is_full: bool) -> set[str]:
    """Print a question, and return the ids of the others that are on its card."""
    from hexdag_lab.runtime.publish.run_view import reader_of
    from hexdag_lab.views.render import terminal, terminal_calls

    console = screen()
    view = lab.open_run(run_of(id_)).view
    state = view.state
    question = state.questions[id_]
    width = min(console.width, terminal.WIDEST_CARD)
    card = terminal_calls.doubts_card(state, question, width, is_full=is_full, read=reader_of(view))
    console.print(card or terminal.question(state, id_, time.time(), viewer, reader_of(view)))
    return {other.id for other in with_same_cause(question, state.open_questions())}


def _inbox_as_data(lab: Lab) -> list[dict[str, Any]]:
    from hexdag_lab.runtime.publish.run_view import reader_of
    from hexdag_lab.views.model.call_messages import group_data
    from hexdag_lab.views.model.tool_calls import item_data, step_data

    found: list[dict[str, Any]] = []
    for item in lab.inbox():
        if item.kind == "question":
            question = item.run_state.questions[item.id]
            found.append({"id": item.id, "kind": item.kind, "by": question.node, "summary": question.ask.text})
            if question.ask.item is not None:
                found[-1]["item"] = item_data(question.ask.item)
            continue
        proposal = lab.proposal(item.id)
        terms, evidence = proposal.terms, proposal.evidence
        data = {name: getattr(proposal, name) for name in ("id", "kind", "by", "title", "summary", "reason", "diff")}
        data["terms"] = None if terms is None else terms.lines()
        data["evidence"] = None if evidence is None else evidence.to_dict()
        if (call := item.run_state.proposals[item.id].call) is not None:
            data["step"] = step_data(call)
            if (group := group_data(item.run_state, call, reader_of(proposal))) is not None:
                data["group"] = group
        found.append(data)
    return found


def _diff(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        found = lab.open_run(options.run).diff(options.old, options.new)
        only_names = not found.changed and (found.added or found.removed)  # scripts read this list
        text = "" if only_names and not (options.full or sys.stdout.isatty()) else found.text
        print(f"{found if text else replace(found, cost=None)}\n\n{text}".rstrip())


def _code(options: argparse.Namespace) -> None:
    from hexdag_lab.lab.run import export_code

    with watched(options.store) as lab:
        exported = export_code(lab.open_run(options.run), options.version)
    print(exported.text, end="")
    if exported.warning:
        print(f"hexdag-lab: {exported.warning}", file=sys.stderr)


def _replay(options: argparse.Namespace) -> None:
    from hexdag_lab.core.machine.explain.story import sentence
    from hexdag_lab.views.render import terminal

    with watched(options.store) as lab:
        run, console = lab.open_run(options.run), screen()
        if options.at is not None:
            past = run.at(options.at).state
            console.print(terminal.run(past, past.at, width=console.width, height=console.height))
            return
        for event in run.events():
            when = time.strftime("%H:%M:%S", time.localtime(event.at))
            text = sentence(event, proposals=run.feed.state.proposals)
            if text:  # routine items and calls have no sentence
                console.print(f"{event.seq:5}  {when}  {text}", soft_wrap=True)


def _result(options: argparse.Namespace) -> None:
    from hexdag_lab.core.machine.explain.answers import answer_of_node
    from hexdag_lab.core.machine.explain.outdated import outdated
    from hexdag_lab.runtime.publish.answer_outputs import output_of_node
    from hexdag_lab.runtime.publish.run_view import reader_of
    from hexdag_lab.views.model.finding import finding_of
    from hexdag_lab.views.render.terminal_answers import answer_parts, evidence_parts, print_code, result_parts

    with watched(options.store) as lab:
        view, console = lab.open_run(options.run).view, screen()
        node = view.node(options.node)
        result = view.result_preview(options.node)
        answer = answer_of_node(view.state, options.node)
        if answer is None:
            parts = list(result_parts(result))
        else:
            print_code(console, answer.code)  # first, since a terminal keeps the last lines in sight
            output = output_of_node(view.state, options.node, reader_of(view))
            parts = list(answer_parts(view.id, answer, result, output))
        if view.dag.nodes[options.node].agent and view.state.queue is None:
            parts += evidence_parts(finding_of(view, options.node))
        for part in parts:
            console.print(part)
        if node.state != "SUCCEEDED":
            console.print(f"{options.node} has no result: {node.why or node.state.lower()}")
        elif not parts:
            console.print(f"the result of {options.node} has no preview")
        if stale := outdated(view.state).get(options.node):
            console.print(f"the result is stale: {stale}")


def _story(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        print("\n".join(lab.open_run(options.run).story(options.node)))
