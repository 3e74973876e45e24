"""A local server that replays what two real models have answered to the demo's prompts. See datasets/README.md."""

from __future__ import annotations

import json
from importlib.resources import files

from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint

from .research import labelled_messages

READER = "flan-t5-base"
WRITER = "SmolLM2-1.7B-Instruct"
#: dollars for a million tokens, in and out. Local models have no price, so these are examples
PRICES = {READER: (1, 4), WRITER: (5, 20)}
NOT_RECORDED = "No answer to this prompt is recorded. To try your own prompts, start the demo with --model."


def recorded_answers() -> dict[str, str]:
    """Return the answers by prompt."""
    folder = files(__package__) / "datasets"
    answers: dict[str, str] = json.loads((folder / "research_answers.json").read_text("utf-8"))
    texts, _ = labelled_messages()
    for template, intents in json.loads((folder / "messages_answers.json").read_text("utf-8")).items():
        prompts = [template.format(text=text) for text in texts]
        answers.update(zip(prompts, intents, strict=True))
    return answers


def start_replay_server() -> ScriptedEndpoint:
    """Start the server. It refuses any other prompt, and invents no answer."""
    answers = recorded_answers()
    refusal = Misbehaviour(status=404, body=json.dumps({"error": {"message": NOT_RECORDED}}).encode())
    return ScriptedEndpoint(lambda prompt: answers.get(prompt, refusal))
