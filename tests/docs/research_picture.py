"""The cell behind the picture of a team at work, and a script that stands in for its model."""

CELL = r'''
from openai import AsyncOpenAI

import hexdag_lab as hx

MODEL = "gpt-4o"
client = AsyncOpenAI()  # your own client, with no wrapper


async def ask(prompt):
    reply = await client.chat.completions.create(model=MODEL, messages=[{"role": "user", "content": prompt}])
    return reply.choices[0].message.content


@hx.node
async def plan(topic):
    answer = await ask(f"List eight questions about {topic}, one on each line.")
    return [line for line in answer.splitlines() if "?" in line]


@hx.node(each="plan", retries=3)  # one call for each question
async def research(question):
    return await ask(question)


@hx.node  # a parameter gets the result of the node with its name
async def draft(research):
    return await ask(f"Draft a report on these findings: {research}")


@hx.node
def report(draft, **checks):
    return "\n".join([draft, *checks.values()])


async def fact_check(research):
    """Check the findings of research. Give it an edge to report."""
    return await ask(f"Which of these findings are doubtful? {research}")


lab = hx.Lab(catalog=hx.Catalog(fact_check), policy=hx.Majority() & hx.OwnerDecides())
llm = f"openai-chat:{MODEL}"
lab.add_agent(
    hx.LLMAgent("scout", model=llm, goal="Find weak spots.", role="executor", votes=False, watches="research")
)
lab.add_agent(hx.LLMAgent("critic", model=llm, goal="Keep the report sound.", trust=0.8))
lab.add_agent(hx.LLMAgent("treasurer", model=llm, goal="Keep the cost low.", trust=0.3))

run = lab.start(hx.Dag.of(plan, research, draft, report), inputs={"topic": "heat pumps"}, budget=2)  # dollars
run
'''
SUBJECTS = ("frost", "noise", "old houses", "radiators", "running costs", "refrigerants", "the grid", "repairs")


def answer(prompt):
    if "Find weak spots" in prompt:
        add = {"do": "add fact_check", "name": "new1", "after": ["research"], "params": {}}
        link = {"do": "add_edge", "up": "new1", "down": "report"}
        return {"reason": "two answers contradict each other on running costs", "steps": [add, link]}
    if "Keep the report sound" in prompt:
        return {"reason": "a wrong figure would mislead the reader", "decision": "approve"}
    if "Keep the cost low" in prompt:
        return {"reason": "it reads all eight answers again", "decision": "reject"}
    if prompt.startswith("List eight"):
        return "\n".join(f"What about {subject}?" for subject in SUBJECTS)
    if prompt.startswith("Which of these"):
        return "The second figure is doubtful."
    if prompt.startswith("Draft a report"):
        return "Heat pumps work."
    return "It depends on the house. " * 120
