"""Labelled tickets, a model that sorts them, and a way to read a program's pass without a process or a server."""

from __future__ import annotations

import ast
import io
import json
import re
from contextlib import redirect_stdout, suppress

import httpx

from hexdag_lab.core.dag.cells import Place
from hexdag_lab.judge.plain_files.prompts.calls import RecordedCall, by_digest
from hexdag_lab.judge.plain_files.prompts.reading import read_pass
from hexdag_lab.judge.plain_files.prompts.recorders import AnswerQueue, ReplayRecorder
from hexdag_lab.judge.plain_files.prompts.scored_pass import ScoreName
from hexdag_lab.judge.plain_files.prompts.sites import CodeSites
from hexdag_lab.judge.plain_files.prompts.traced_file import TracedFile
from hexdag_lab.judge.plain_files.prompts.tracer import ValueTracer
from hexdag_lab.judge.plain_files.running.tracing import hooks
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.listener import CallListener
from hexdag_lab.model_calls.recorder import recording

LABELS = ("billing", "shipping", "refund")
ANY_SCORE = ScoreName()


def tickets(count=30):
    return [(f"Help me with order {number}", LABELS[number % 3]) for number in range(count)]


def answer_for(number, prompt):
    """Right for six rows in ten, or for nine if the prompt says "carefully"."""
    is_right = number % 10 < (9 if "carefully" in prompt else 6)
    return LABELS[(number + (not is_right)) % 3]


def model(prompt):
    if prompt.startswith("Judge"):
        expected, given = re.findall(r"<(.*?)>", prompt)[-2:]
        return "yes" if expected in given.lower() or "generous" in prompt else "no"
    if prompt.startswith("Rate"):
        return "5" if "billing" in prompt else "2"
    numbers = [int(number) for number in re.findall(r"order (\d+)", prompt)]
    if "Each line" in prompt:
        return "\n".join(answer_for(number, prompt) for number in numbers)
    answer = answer_for(numbers[-1], prompt)
    if "JSON" in prompt:
        return json.dumps({"label": answer})
    if "vague" in prompt and numbers[-1] % 10 == 7:
        return "Hard to say"
    return f"It is {answer.title()}." if "wordy" in prompt else answer


class LocalModel:
    """The functions `ask` and `ask_async` of a program. Their requests pass the tap."""

    def __init__(self, script):
        self._script = script
        self._client = httpx.Client(transport=httpx.MockTransport(self._answer), base_url="http://model.test")
        self._async = httpx.AsyncClient(transport=httpx.MockTransport(self._answer), base_url="http://model.test")

    def _answer(self, request):
        said = self._script(json.loads(request.content)["messages"][0]["content"])
        if isinstance(said, int):
            return httpx.Response(said, json={"error": {"message": "no"}})
        choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": said}}
        return httpx.Response(200, json={"choices": [choice], "usage": {"prompt_tokens": 9, "completion_tokens": 1}})

    def ask(self, prompt, model="small"):
        body = {"model": model, "messages": [{"role": "user", "content": prompt}]}
        response = self._client.post("/v1/chat/completions", json=body).raise_for_status()
        return response.json()["choices"][0]["message"]["content"]

    async def ask_async(self, prompt):
        body = {"model": "small", "messages": [{"role": "user", "content": prompt}]}
        response = await self._async.post("/v1/chat/completions", json=body)
        return response.json()["choices"][0]["message"]["content"]


def read(program, *, script=model, wanted=ANY_SCORE, count=30):
    """Run a program, which finds `ask` and `load_rows`, as `check` would: once as it is, and then on its answers."""
    tap.install()
    server = LocalModel(script)
    statements = ast.parse(program).body
    code = CodeSites()

    def run(recorder, tracer=None):
        names = {"__name__": "__main__", hooks.NAME: hooks, "ask": server.ask, "ask_async": server.ask_async}
        names["load_rows"] = lambda: [{"text": text, "label": label} for text, label in tickets(count)]
        with recording(recorder), redirect_stdout(io.StringIO()) as output:
            for index, statement in enumerate(statements):
                if tracer is not None:
                    tracer.statement = index
                    statement = code.instrument(statement, "job.py")
                exec(compile(ast.Module([statement], []), "job.py", "exec"), names)
        return output.getvalue()

    def replay(tracer, recorder):
        with suppress(Exception), tracer.tracing():
            run(recorder, tracer)

    run(listener := CallListener())
    calls = [RecordedCall.of(heard) for heard in listener.calls]
    tracer = ValueTracer(code, 5_000)

    def note(call):
        tracer.note_call(call)
        return call

    with tracer.tracing():
        output = run(ReplayRecorder(AnswerQueue(by_digest(calls), calls), None, note), tracer)
    file = TracedFile(
        "job.py",
        tracer,
        output,
        5_000,
        replay,
        lambda statement: Place("job.py", line=statement.node.lineno),
        lambda index: Place("job.py", line=statements[index].lineno),
    )
    return read_pass(file, wanted)
