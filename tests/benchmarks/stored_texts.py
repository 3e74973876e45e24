"""The size of a lab's folder over that of a conversation, whose text does not compress below half.

python -m tests.benchmarks.stored_texts
"""

import json
import random
import sys
import tempfile
from pathlib import Path

import httpx

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint

GOAL = 4


@hx.node
def converse(turns, url):
    words = random.Random(1)
    messages = []
    with httpx.Client() as client:
        for _ in range(turns):
            messages.append({"role": "user", "content": words.randbytes(1000).hex()})
            response = client.post(f"{url}/chat/completions", json={"model": "gpt-4o", "messages": messages})
            messages.append(response.json()["choices"][0]["message"])
    return len(json.dumps(messages))


def measure(turns):
    with tempfile.TemporaryDirectory() as folder, ScriptedEndpoint(lambda prompt: "Go on.") as model:
        with hx.Lab(pool="inline", store=f"sqlite:///{folder}/lab.db") as lab:
            said = lab.start(hx.Dag.of(converse), inputs={"turns": turns, "url": model.url}).wait()["converse"]
        stored = sum(path.stat().st_size for path in Path(folder).rglob("*") if path.is_file())
    print(f"{turns} turns of {said / 1e3:.0f} kB take {stored / 1e3:.0f} kB: {stored / said:.1f}x")
    return stored / said


if __name__ == "__main__":
    sys.exit(max(measure(50), measure(200)) > GOAL)
