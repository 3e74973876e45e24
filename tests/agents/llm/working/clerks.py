"""A clerk whose model asks for several calls in one answer, and whose tools write down when they begin and end."""

import os
from pathlib import Path

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall
from tests.runtime.kit import pass_gate, ran, until

PAY, MAIL, LOG, BALANCE = (ToolCall(name) for name in ("pay", "mail", "log", "balance"))
NOTED = "Notes on this step"


class Desk:
    """The tools of a clerk. Each returns its name in capitals, unless a test has told it to wait, raise or crash."""

    def __init__(self, folder: Path):
        self._folder = folder

    def tools(self, voted=("mail",)):
        actions = [hx.tool(self._function(name), approve=name in voted) for name in ("pay", "mail", "log")]
        return [*actions, hx.tool(self._function("balance"), read_only=True)]

    def _function(self, name):
        folder = str(self._folder)

        def function() -> str:
            return _work(folder, name)

        function.__name__ = name
        return function

    def hold(self, name):
        (self._folder / f"{name}.held").touch()

    def release(self, name):
        (self._folder / f"{name}.gate").touch()

    def break_(self, name, error="OSError"):
        (self._folder / f"{name}.error").write_text(error)

    def mend(self, name):
        (self._folder / f"{name}.error").unlink()

    def crash_once_in(self, name):
        (self._folder / f"{name}.crash").touch()

    def wait_for(self, name):
        until(lambda: name in self.begun)

    @property
    def events(self):
        """Such as ["pay", "/pay"], for the beginning and the end of a call."""
        witness = self._folder / "witness"
        return [line.split()[0] for line in witness.read_text().splitlines()] if witness.exists() else []

    @property
    def begun(self):
        return [event for event in self.events if not event.startswith("/")]


def _work(folder, name):
    ran(f"{folder}/witness", name)
    if Path(folder, f"{name}.held").exists():
        pass_gate(f"{folder}/{name}.gate")
    if (crash := Path(folder, f"{name}.crash")).exists():
        crash.unlink()
        os._exit(9)
    if (error := Path(folder, f"{name}.error")).exists():
        kinds = {"OSError": OSError, "NoRetry": hx.NoRetry, "SchemaError": hx.SchemaError}
        raise kinds[error.read_text()]("the line is down")
    ran(f"{folder}/witness", f"/{name}")
    return name.upper()


def clerk(endpoint, tools, **options):
    return hx.LLMAgent("clerk", model="scripted", url=endpoint.url, votes=False, does="Refunds", tools=tools, **options)


def refund(lab, endpoint, tools, *, run_id=None, **options):
    """Start the task "refund" with these options."""
    lab.add_agent(clerk(endpoint, tools))
    return lab.start(hx.Dag.of(hx.task("clerk", "Refund Ann.", title="Refund", **options)), run_id=run_id)


def told(endpoint):
    """What the model has last read of each call: a result, or "note", "failure", "rejected" or "raised"."""
    messages = endpoint.asked[-1].body["messages"]
    return [_in_a_word(message["content"]) for message in messages if message["role"] == "tool"]


def _in_a_word(text):
    signs = {
        "because a note came": "note",
        "because an action before it": "failure",
        "was rejected, and did not run": "rejected",
        "This call has failed": "raised",
    }
    signs |= {result: result for result in ("PAY", "MAIL", "LOG", "BALANCE")}
    return next((word for sign, word in signs.items() if sign in text), text)


def requests(run):
    """The open requests by their tools, once the run waits."""
    return {request.step.name: request for request in run.wait_for_inbox(120)}
