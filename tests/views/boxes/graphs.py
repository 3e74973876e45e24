"""Graphs and changes of the shapes that a picture must cope with. The browser tests use them too."""

import asyncio
import random
from functools import reduce

import hexdag_lab as hx


def step(**ups):
    return 1


def pull_logs(service, **ups):
    if service == "cdn":
        raise ValueError("no logs")
    return 1


async def forever(**ups):
    await asyncio.Event().wait()


async def pull_metrics(service, **ups):
    if service == "kafka":
        await forever()
    return 1


def diagnose(service, **ups):
    return 1


def fit(depth, **ups):
    return depth


def node(name, *ups, **options):
    """A node that is like no other."""
    return hx.NodeSpec(name, lambda **ups: 1, **options).after(*ups)


def with_services(change, services, parent, target=None):
    """Add a branch of three nodes for each service."""
    for service in services:
        params = {"service": service}
        pulls = [hx.NodeSpec(f"{fn.__name__}_{service}", fn, params=params) for fn in (pull_logs, pull_metrics)]
        for pull in pulls:
            change = change.add_node(pull.after(parent))
        last = hx.NodeSpec(f"diagnose_{service}", diagnose, params=params).after(*(pull.name for pull in pulls))
        change = change.add_node(last)
        if target is not None:
            change = change.add_edge(last.name, target)
    return change


def word(number):
    """A name that shares no stem with that of another number."""
    return "".join(random.Random(number).choices("aeioubdgkmnprst", k=7))


def unlike(count):
    return hx.Dag.of(node("load"), *(node(word(number), "load") for number in range(count - 1)))


def chain(length):
    return hx.Dag.of(node("step_0"), *(node(f"step_{number}", f"step_{number - 1}") for number in range(1, length)))


def star(size):
    fits = [hx.NodeSpec(f"fit_{depth}", fit, params={"depth": depth}).after("load") for depth in range(size - 2)]
    return hx.Dag.of(node("load"), *fits, node("best", *(each.name for each in fits)))


def long_names():
    names = [
        "загрузить_все_журналы_платёжного_шлюза_за_последние_сутки",
        "決済サービスの過去二十四時間のログをすべて取得して要約する",
    ]
    return hx.Dag.of(node("load"), *(node(name, "load") for name in names), node("تقرير_الحادث_النهائي", *names))


def finished_sites(run):
    """Below `alert`: a table of ten rows, a stack of four, and a box of two chips of which dba has changed one."""
    apply(run, with_services(hx.Changeset.on(run.dag), "abcdefghij", "alert"), title="Ten sites")
    fits = [hx.NodeSpec(f"fit_{depth}", fit, params={"depth": depth}).after("alert") for depth in range(4)]
    apply(run, reduce(hx.Changeset.add_node, fits, hx.Changeset.on(run.dag)), title="Four fits")
    scan = hx.NodeSpec("scan", pull_logs, params={"service": "graz"}).after("alert")
    apply(run, hx.Changeset.on(run.dag).add_node(scan).add_node(node("assess", "scan")), title="Audit Graz")
    run.set_params("scan", {"service": "linz"}, by="dba").vote("dana", "approve")
    run.wait(60)


def edit_alert(run):
    """All nodes become outdated."""
    proposal = run.reload(hx.NodeSpec("alert", lambda: 2), by="marie")
    if not proposal.terminal:
        proposal.vote("dana", "approve")
    assert proposal.wait(30) == "APPLIED"


def proposing_lab():
    """A lab in which the proposals of sre and dba wait for dana."""
    lab = hx.Lab(pool="inline", store="memory://", owner="dana", policy=hx.HumanApproval())
    for member in (hx.HumanAgent("dana"), hx.HumanAgent("marie"), hx.Agent("sre"), hx.Agent("dba")):
        lab.add_agent(member)
    return lab


def apply(run, change, by="sre", **options):
    proposal = run.propose(change, by=by, **options)
    if not proposal.terminal:
        proposal.vote("dana", "approve")
    assert proposal.state == "APPLIED", proposal.why
    return proposal
