"""What is lost and paid for when many language models grow one graph?

python -m tests.benchmarks.many_agents [AGENTS ...] [--once] [--against CHECKOUT] [--pace FACTOR] [--seconds LIMIT]

An outage is investigated. A planner adds a survey and a verdict. Each specialist looks after one API, and shares a
database with its neighbour. It watches the survey and the diagnoses, and proposes three nodes for each service that
something points to. The specialists, a skeptic and two people vote under `Supermajority(2 / 3)`. So N specialists have
2N ideas about 1.5N services, and a good run examines each service once.

The models are scripted, keep no memory, and answer from another process. Each run has a new process too, with the
inline pool. The leader's CPU time leaves out imports, and the thread that plays the people.

--once     The specialists watch only the survey, so they examine only the APIs, and get no second chance.
--against  Also measure another checkout, such as that of an earlier release.
"""

import argparse
import json
import os
import random
import re
import subprocess
import sys
import time
import warnings
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint

PEOPLE = ("dana", "marie")
SECONDS = {"propose": (2, 4), "vote": (1, 2), "read": 5, "node": 1}  #: of a model, a person and a node, at pace 1
SERVICE = re.compile(r"\b(?:api|db)-\d+\b")
NOT_IN_GRAPH = re.compile(r'"do"|conflict|reject|expired|withdrawn', re.IGNORECASE)
CPU = "the leader's CPU seconds for each model call"


# -- the work


def services_of(specialist: int) -> tuple[str, str]:
    return f"api-{specialist}", f"db-{specialist // 2}"


def survey(incident: dict) -> dict:
    """List the services that are slow."""
    time.sleep(incident["seconds"])
    return {"slow": [services_of(number)[0] for number in range(incident["teams"])], "seconds": incident["seconds"]}


def pull_logs(overview: dict, service: str) -> dict:
    """Fetch the error logs of a service."""
    time.sleep(overview["seconds"])
    kind, _, number = service.partition("-")
    return {"timeouts_at": services_of(int(number))[1] if kind == "api" else ""}


def pull_metrics(overview: dict, service: str) -> dict:
    """Fetch the saturation of a service."""
    time.sleep(overview["seconds"])
    return {"saturation": 1.0 if service == "db-0" else 0.3}


def diagnose(logs: dict, metrics: dict, service: str) -> dict:
    """Say how suspicious a service is, and what it waits for."""
    return {"service": service, "suspicion": metrics["saturation"], "waits_for": logs["timeouts_at"]}


def verdict(overview: dict, **findings: dict) -> list:
    """Rank the services of the findings, the most suspicious first."""
    return [finding["service"] for finding in sorted(findings.values(), key=lambda finding: -finding["suspicion"])]


# -- the models


def add(operation, name, inputs, **params):
    return {"do": f"add {operation}", "name": name, "inputs": inputs, "params": params}


def diagnosed(lines):
    """The services for which these lines of a prompt show a diagnosis: planned, proposed or finished."""
    about = (line for line in lines if "diagnose" in line and not NOT_IN_GRAPH.search(line))
    return {service for line in about for service in re.findall(r"service\W+((?:api|db)-\d+)", line)}


def plan():
    steps = [add("survey", "new1", {"incident": "incident"}), add("verdict", "new2", {"overview": "new1"})]
    return {"reason": "Survey first. The specialists add their findings to the verdict.", "steps": steps}


def investigate(prompt):
    """Diagnose those of one's own services that something points to, and that nobody is seen to look at."""
    own = SERVICE.findall(re.search(r"look after (.*)", prompt)[1])
    pointed_to = SERVICE.findall(" ".join(re.findall(r"(?:slow|waits_for)'?: (\[.*?\]|'.*?')", prompt)))
    covered = diagnosed(prompt.splitlines()) | set(re.findall(r"([\w-]+) is diagnosed already", prompt))
    wanted = [service for service in own if service in pointed_to and service not in covered]
    if not wanted or "same change before" in prompt:
        return {"reason": "Nothing new in my area.", "steps": []}
    steps = []
    for number, service in enumerate(wanted):
        logs, metrics, diagnosis = (f"new{3 * number + n}" for n in (1, 2, 3))
        steps += [
            add("pull_logs", logs, {"overview": "survey_1"}, service=service),
            add("pull_metrics", metrics, {"overview": "survey_1"}, service=service),
            add("diagnose", diagnosis, {"logs": logs, "metrics": metrics}, service=service),
        ]
        if not re.search(r"verdict_1 (runs|has finished), so", prompt):  # else the lab has refused that edge
            steps.append({"do": "add_edge", "up": diagnosis, "down": "verdict_1"})
    return {"reason": f"The evidence points to {' and '.join(wanted)}.", "steps": steps}


def vote(prompt):
    lines = prompt.splitlines()
    proposed = diagnosed(line for line in lines if line.startswith("+"))
    if repeated := proposed & diagnosed(line for line in lines if not line.startswith("+")):
        return {"reason": f"{min(repeated)} is diagnosed already.", "decision": "request_changes"}
    if "spare the databases" in prompt and any(service.startswith("db") for service in proposed):
        return {"reason": "More queries will not help a database in trouble.", "decision": "reject"}
    return {"reason": "It could rule out a cause.", "decision": "approve"}


def serve(pace):
    """Print the models' address, serve until the standard input closes, and print the number of calls."""

    def answer(prompt):
        is_vote = "You vote on" in prompt
        time.sleep(pace * random.uniform(*SECONDS["vote" if is_vote else "propose"]))
        if is_vote:
            return vote(prompt)
        return investigate(prompt) if "look after" in prompt else plan()

    with ScriptedEndpoint(answer) as endpoint:
        print(endpoint.url, flush=True)
        sys.stdin.read()
        print(len(endpoint.asked))


# -- one run


def add_members(lab, url, specialists, watches):
    for name in PEOPLE:
        lab.add_agent(hx.HumanAgent(name))
    # In release 0.9, votes would wait for a planner with the default role.
    lab.add_agent(hx.LLMAgent("planner", model="planner", url=url, plans=True, votes=False, role="executor"))
    lab.add_agent(hx.LLMAgent("skeptic", model="skeptic", url=url, trust=0.4, goal="spare the databases"))
    for number in range(specialists):
        goal = "You look after {} and {}".format(*services_of(number))
        trust = 0.6 if number % 2 else 0.8
        lab.add_agent(hx.LLMAgent(f"team{number}", model="team", url=url, goal=goal, trust=trust, watches=watches))


def play_people(run, pace, seconds):
    """Each person reads their oldest request, and approves it if it is still open. Returns how many they got."""
    requests, reading = set(), {}
    give_up = time.monotonic() + seconds
    while run.status == "RUNNING" and time.monotonic() < give_up:
        waiting = [(proposal, proposal.tally.needs) for proposal in run.inbox()]
        for person in PEOPLE:
            inbox = {(proposal.id, proposal.effect_digest): proposal for proposal, needs in waiting if person in needs}
            requests.update((person, key) for key in inbox)
            key, done_at = reading.get(person, (None, 0))
            if key not in inbox:
                reading[person] = (next(iter(inbox), None), time.monotonic() + pace * SECONDS["read"])
            elif time.monotonic() >= done_at:
                with suppress(hx.AlreadyDecided):
                    inbox[key].vote(person, "approve")
        time.sleep(pace / 2)
    return len(requests)


def examined(specs):
    return [spec.params["service"] for spec in specs if spec.code.name.endswith("diagnose")]


def figures_of(run, specialists, once):
    events = list(run.events())
    approved = {event.proposal for event in events if event.kind == "ProposalApproved"}
    in_graph = examined(run.dag.nodes.values())
    failed = [p for p in run.proposals.values() if p.id in approved and p.state in ("CONFLICTED", "REJECTED")]
    has_verdict = "verdict_1" in run.nodes and run.nodes["verdict_1"].state == "SUCCEEDED"
    weighed = set(run.result("verdict_1")) if has_verdict else set()
    ideas = [service for number in range(specialists) for service in services_of(number)[: 1 if once else 2]]
    return {
        "status": str(run.status),
        "ideas": len(ideas),
        "proposals": len(run.proposals),
        "approved and lost": len(failed),
        "services in the verdict": f"{len(weighed)} of {len(set(ideas))}",
        "examined twice": len(in_graph) - len(set(in_graph)),
        "holds that ran out": sum(event.kind == "HoldEnded" and "no answer" in event.why for event in events),
        "events": len(events),
    }


def leaders_cpu():
    return time.process_time() - time.thread_time()


def investigate_outage(specialists, options):
    """Return the figures of one run in this process."""
    warnings.filterwarnings("ignore", ".*price")
    import_module("hexdag_lab.agents.models.client")
    catalog = hx.Catalog(survey, pull_logs, pull_metrics, diagnose, verdict)
    incident = {"teams": specialists, "seconds": options.pace * SECONDS["node"]}
    command = [sys.executable, "-P", __file__, "--serve", "--pace", str(options.pace)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        url = server.stdout.readline().strip()
        with hx.Lab(pool="inline", store="memory://", owner="dana", policy=hx.Supermajority(), catalog=catalog) as lab:
            add_members(lab, url, specialists, ["survey"] if options.once else ["survey", "diagnose"])
            before = leaders_cpu()
            run = lab.start(goal="Find the cause of the outage", inputs={"incident": incident})
            requests = play_people(run, options.pace, options.seconds)
            cpu = leaders_cpu() - before
            figures = figures_of(run, specialists, options.once)
        calls = int(server.communicate()[0])
    return figures | {"model calls": calls, "requests to people": requests, CPU: round(cpu / calls, 4)}


# -- the table


def measure(checkout, specialists, options):
    """Return the figures of one run with the package of a checkout."""
    command = [sys.executable, "-P", __file__, str(specialists), "--here"]
    command += ["--pace", str(options.pace), "--seconds", str(options.seconds), *["--once"] * options.once]
    environment = os.environ | {"PYTHONPATH": str(checkout.resolve())}
    with TemporaryDirectory() as folder:
        return json.loads(subprocess.check_output(command, cwd=folder, env=environment))


def print_table(columns):
    print("| | " + " | ".join(columns) + " |")
    print("| --- " * (len(columns) + 1) + "|")
    for row in next(iter(columns.values())):
        print(f"| {row} | " + " | ".join(str(figures[row]) for figures in columns.values()) + " |")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("agents", type=int, nargs="*", default=[4, 8, 16])
    parser.add_argument("--once", action="store_true")
    parser.add_argument("--against", type=Path, metavar="CHECKOUT")
    parser.add_argument("--pace", type=float, default=0.2, help="a factor for the delays of models, people and nodes")
    parser.add_argument("--seconds", type=float, default=600, help="stop waiting for a run after this time")
    parser.add_argument("--here", action="store_true", help="make one run in this process, as for a profiler")
    parser.add_argument("--serve", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.against is not None and not (options.against / "hexdag_lab").is_dir():
        parser.error(f"{options.against} has no folder hexdag_lab; name the root of a checkout")
    if options.serve:
        return serve(options.pace)
    if options.here:
        return print(json.dumps(investigate_outage(options.agents[0], options)))

    own = {count: measure(Path(__file__).parents[2], count, options) for count in options.agents}
    other = {count: measure(options.against, count, options) for count in options.agents if options.against}
    columns = {f"{count} agents": figures for count, figures in own.items()}
    print_table(columns | {f"{count}, {options.against.name}": figures for count, figures in other.items()})
    print()
    for count, figures in other.items():
        print(
            f"With {count} agents, a call takes {own[count][CPU] / figures[CPU]:.2f} of the other checkout's CPU time."
        )
    fewest, most = min(own), max(own)
    if most > fewest:
        print(
            f"With {most} agents, a call takes {own[most][CPU] / own[fewest][CPU]:.2f} times as much as with {fewest}."
        )
    return None


if __name__ == "__main__":
    main()
