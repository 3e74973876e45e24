"""What the tests of the vote on an answer share."""

import hexdag_lab as hx
from hexdag_lab.core.machine.invariants import violations
from tests.agents.llm.computing.kit import python, sales_of
from tests.runtime.kit import until

PATIENCE = 120


def total_times(factor):
    """A try and the reply after it: one answer, whose result is 6 times `factor`."""
    return python(f"def answer(sales):\n    return int(sales['units'].sum()) * {factor}\n"), f"Scaled x{factor}."


def voter(name, *ballots, **options):
    """A function that votes: on the first answer with the first ballot, and so on. The last one is repeated."""

    def vote(context):
        answer = context.proposal.proposed_answer
        return True if answer is None else ballots[min(answer.number, len(ballots)) - 1]

    return hx.Agent(name, vote=vote, **options)


def ask(lab, **options):
    return lab.start(goal="How many units?", inputs={"sales": sales_of(1, 2, 3)}, **options)


def answers_of(run):
    proposals = [run.proposal(id_) for id_, proposal in run.state.proposals.items() if proposal.is_answer]
    return sorted(proposals, key=lambda proposal: proposal.at)


def waiting_for(run, name, number=1):
    """Return the run's answer with this number, once it needs nobody's vote but that of `name`."""

    def is_there():
        answers = answers_of(run)
        if len(answers) < number or answers[number - 1].tally.needs != (name,):
            return False
        return run.state.nodes[answers[number - 1].proposed_answer.node].state == "SUSPENDED"

    until(is_there, f"answer {number} to wait for {name}", PATIENCE)
    return answers_of(run)[number - 1]


def results_of(run):
    results = run.wait(PATIENCE)
    assert violations(run.state) == []
    return results
