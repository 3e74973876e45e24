"""A model that bills its calls, and nodes that call it."""

from __future__ import annotations

import itertools
import threading
from fractions import Fraction

import httpx

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint

#: Only output tokens cost money, so that the sums are round: a call reserves $0.10, and costs $0.01.
MODELS = hx.Models(prices={"metered": (0, 1000)})
RESERVED, PRICE = Fraction(10, 100), Fraction(1, 100)
KEY = "a-made-up-key-of-the-owner"


class Model(ScriptedEndpoint):
    """Each answer is new, so a replay cannot pass by chance. `script` may answer instead, or wait."""

    def __init__(self):
        self.script = lambda prompt: None
        self._numbers, self._lock = itertools.count(), threading.Lock()
        super().__init__(self._say)

    def _say(self, prompt):
        with self._lock:
            number = next(self._numbers)
        return self.script(prompt) or f"{number:<40}"

    @property
    def prompts(self):
        return [request.prompt for request in self.asked]

    @property
    def bill(self):
        return len(self.asked) * PRICE


def body_of(prompt, model="metered", **options):
    return {"model": model, "messages": [{"role": "user", "content": str(prompt)}], "max_tokens": 100, **options}


def answer_of(response):
    if response.is_error:
        raise RuntimeError(response.text)
    return response.json()["choices"][0]["message"]["content"].strip()


def ask(url, prompt, key=KEY, **options):
    headers = {"Authorization": f"Bearer {key}"}
    body = body_of(prompt, **options)
    # Without `verify`, each client would load all certificates.
    return answer_of(httpx.post(f"{url}/chat/completions", json=body, headers=headers, verify=False, timeout=100))


async def ask_async(url, prompt):
    async with httpx.AsyncClient(verify=False, timeout=100) as client:
        return answer_of(await client.post(f"{url}/chat/completions", json=body_of(prompt)))
