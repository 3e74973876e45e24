"""The text of steps is as private as that of calls, whichever way a run is looked at."""

import gzip
import re
from base64 import b64decode
from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.cli.main import main
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.core.machine.evolve import is_hooked
from hexdag_lab.views.web.api import state_of
from tests.tools.desk import ME, Kernel, request, result, start, suspended

NAME = "LOVELACE"  # the code, which everybody may read, has it in small letters


@hx.tool(read_only=True)
def find(customer):
    return customer


@hx.tool(approve=True)
def write_to(customer):
    raise TimeoutError(f"no reply for {customer}")


def texts_of(steps):
    return [(step.name, step.arguments, step.result, step.error) for step in steps]


def shown_to_others(lab, run, folder):
    tools, view = Toolbox(lab, "clerk"), run.seen_by("clerk")
    report = run.report(folder / "report.html").read_text()
    return {
        "tools": [tools.inbox(), tools.get_dag(), tools.why("work"), tools.node("work")],
        "proposals": [(tools.proposal(id_), each.title, each.step.arguments) for id_, each in view.proposals.items()],
        "steps": texts_of([*view.steps("work"), *view.actions]),
        "events": [event for event in run.events() if is_hooked(run.state, event)],
        "http": state_of(lab, "clerk"),
        "report": [report, gzip.decompress(b64decode(re.search('"history": ?"(.*?)"', report)[1]))],
        "story": run.story("work"),
        "spans": spans_of(run),
    }


def spans_of(run):
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import SimpleSpanProcessor
    from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

    provider, spans = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(spans))
    run.trace(provider)()
    return [span.to_json() for span in spans.get_finished_spans()]


@pytest.mark.parametrize("hidden_by", [None, "node", "upstream", "text"])
def test_only_people_read_the_arguments_of_a_tool(tmp_path, capsys, hidden_by):
    @hx.node(preview=False if hidden_by == "upstream" else None)
    def customer():
        return "lovelace"

    @hx.node(preview=False if hidden_by == "node" else None)
    def work(customer):
        write_to(find(customer.upper()))

    def leaks():
        return {way for way, shown in shown_to_others(lab, run, tmp_path).items() if NAME in repr(shown)}

    with Kernel(tmp_path, models=hx.Models(text=hidden_by != "text")).lab as lab:
        lab.add_agent(hx.Agent("clerk"))
        run = start(lab, customer, work)
        call = request(lab)
        suspended(run)
        assert call.step.arguments == {"customer": NAME}
        found = leaks()
        call.vote(ME, "approve")
        question = request(lab)
        suspended(run)
        assert NAME in question.text
        assert NAME in repr(state_of(lab, ME))
        found |= leaks()
        question.answer(ME, "it was done")
        result(run)
        assert (NAME in repr(texts_of([*run.steps(work), *run.actions]))) == (hidden_by is None)
    for command in ("steps", "audit", "replay"):
        main([command, run.id, "--store", f"sqlite:///{tmp_path}/lab.db"])
        if NAME in capsys.readouterr().out and hidden_by:
            found.add(command)
    assert not found


def test_without_text_the_journal_has_no_argument_that_nobody_had_to_read():
    @hx.tool(read_only=True)
    def fail(customer):
        raise KeyError(customer)

    @hx.tool
    def greet(customer):
        return 1

    def work():
        with suppress(KeyError):
            fail("lovelace".upper())
        greet(find("lovelace".upper()))

    with hx.Lab(pool="inline", store="memory://", models=hx.Models(text=False)) as lab:
        result(run := start(lab, work))
        assert NAME.encode() not in b"".join(map(dumps, run.events()))
