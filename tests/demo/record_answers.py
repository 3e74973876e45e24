"""Record the larger model's answers again, after an edit of the demo's prompts.

Run `python -m tests.demo.record_answers URL`, where an OpenAI-compatible server has the model `recording.WRITER`.
"""

import asyncio
import json
import sys
from pathlib import Path

import hexdag_lab as hx
from hexdag_lab.demo import recording, research
from hexdag_lab.demo.chat import ask
from hexdag_lab.testing.endpoint import ScriptedEndpoint

FILE = Path(recording.__file__).with_name("datasets") / "research_answers.json"


async def ask_everything(writer):
    texts = research.texts()
    recorded = recording.recorded_answers()
    topics = await research.plan(writer)
    for prompt in (research.PROMPT, research.EDITED_PROMPT):
        intents = [recorded[prompt.format(text=text)].strip().lower() for text in texts]
        findings = [await research.research(topic, intents, texts, writer) for topic in topics]
        await research.advise(findings, writer)


def main(url):
    answers = {}

    def forward(prompt):
        if prompt not in answers:
            answers[prompt] = asyncio.run(ask(hx.Endpoint(recording.WRITER, url), prompt))
        return answers[prompt]

    with ScriptedEndpoint(forward) as proxy:
        asyncio.run(ask_everything(hx.Endpoint(recording.WRITER, proxy.url)))
    FILE.write_text(json.dumps(answers, indent=1) + "\n", "utf-8")


if __name__ == "__main__":
    main(sys.argv[1])
