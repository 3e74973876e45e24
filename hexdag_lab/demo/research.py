"""The demo's graph: a small model sorts a bank's customer messages, and a larger one studies the urgent ones."""

from __future__ import annotations

import csv
from importlib.resources import files

from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import node
from hexdag_lab.scores.score import score

from .chat import ask

INTENTS = {
    "card_arrival": "a new card has not arrived yet, or the customer wants to track it",
    "change_pin": "the customer wants a new PIN",
    "exchange_rate": "a question about currencies or exchange rates",
    "lost_or_stolen_card": "the customer lost a card, or it was stolen",
    "request_refund": "the customer wants money back for a purchase",
    "terminate_account": "the customer wants to close or delete the account",
}
_TASK = "Classify the bank customer's message as one of these intents:"
_FORM = "Answer with the intent only.\n\nMessage: {text}\nIntent:"
PROMPT = f"{_TASK} {', '.join(INTENTS)}.\n{_FORM}"
EDITED_PROMPT = "\n".join([_TASK, *(f"{intent}: {meaning}" for intent, meaning in INTENTS.items()), _FORM])
MAX_QUOTES = 6  #: messages of one topic that the larger model reads


def labelled_messages() -> tuple[list[str], list[str]]:
    """Return the text and the true intent of each message."""
    table = files("hexdag_lab.demo") / "datasets" / "messages.csv"
    rows = list(csv.DictReader(table.read_text("utf-8").splitlines()))
    return [row["text"] for row in rows], [row["intent"] for row in rows]


@node
def texts() -> list[str]:
    return labelled_messages()[0]


@node
def labels() -> list[str]:
    return labelled_messages()[1]


@node(retries=2)
async def plan(writer: Endpoint) -> list[str]:
    """Choose the topics to study."""
    answer = await ask(
        writer,
        f"A bank's customers write about these topics: {', '.join(INTENTS)}.\n"
        "Which three are the most urgent? Answer with their three names only.",
    )
    words = answer.lower().replace(" ", "_")
    topics = [intent for intent in INTENTS if intent in words]
    if not topics:
        raise ValueError(f"the model has named no topic, but said {answer!r}; try a stronger model")
    return topics


@node(each="texts", retries=2, concurrency=4)
async def read(text: str, reader: Endpoint, prompt: str = PROMPT) -> str:
    """Name the intent of one message."""
    answer = await ask(reader, prompt.format(text=text))
    return answer.lower()


@node(metric="accuracy")
def evaluate(read: list[str], labels: list[str], texts: list[str]) -> dict[str, float]:
    marks = [answer == label for answer, label in zip(read, labels, strict=True)]
    return {"accuracy": score(marks, row=texts)}


@node(each="plan", retries=2)
async def research(topic: str, read: list[str], texts: list[str], writer: Endpoint) -> str:
    """Say what the customers who write about one topic want."""
    of_topic = [text for text, intent in zip(texts, read, strict=True) if intent == topic]
    if not of_topic:
        return f"{topic}: no messages"
    quotes = "\n".join(f'- "{text}"' for text in of_topic[:MAX_QUOTES])
    finding = await ask(
        writer,
        f"Here are messages that a bank has received:\n{quotes}\n\n"
        'Summarize them in one short sentence that begins with "Customers want".',
    )
    return f"{topic}, {len(of_topic)} messages: {finding}"


@node
def report(research: list[str], **additions: str) -> str:
    return "\n".join([*research, *additions.values()])


@node(retries=2)
async def advise(research: list[str], writer: Endpoint) -> str:
    """Say what the bank should do about the findings. It comes after research, and needs an edge to report."""
    findings = "\n".join(research)
    advice = await ask(writer, f"{findings}\n\nSay in one short sentence what the bank should add to its app.")
    return f"Advice: {advice}"


def first_graph() -> Dag:
    """Return the graph without `advise`, which is left for the scout to propose."""
    return Dag.of(texts, labels, plan, read, evaluate, research, report)
