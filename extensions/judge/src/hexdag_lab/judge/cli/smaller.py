"""At the terminal's question, the user can say that a column is not known in time, or leave out parts."""

from __future__ import annotations

from hexdag_lab.cli.parser import screen
from hexdag_lab.cli.questions import typed_answer
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.text import column_question, hidden_column_question
from hexdag_lab.lab import ProposalHandle, Study
from hexdag_lab.views.model.parts import hidden_columns

_ANSWERS = {"y": True, "yes": True, "n": False, "no": False}


def other_answers(proposal: ProposalHandle) -> str:
    """Return the line above the question, with what the user can answer besides yes."""
    evidence = proposal.evidence
    hint = "To ask for changes, answer c."
    if evidence is not None and evidence.asked_columns:
        hint += " Columns you do not know: k."
    elif evidence is not None and hidden_columns(evidence):
        hint += " Hidden columns: k."
    if len(proposal.parts) > 1:
        hint += " Fewer parts: p."
    return hint


def ask_about_columns(study: Study, proposal: ProposalHandle, person: str) -> None:
    """Ask about each newly used or hidden column, and take out the parts of those that the user does not know."""
    evidence = proposal.evidence
    assert evidence is not None
    questions = {column: column_question(column) for column in evidence.asked_columns}
    if questions:
        print("No takes the column's parts out.")
    questions |= {column: hidden_column_question(column) for column in hidden_columns(evidence)}
    if not questions:
        typed_answer("This change uses no new column, and none is hidden. Press Enter to go back. ")
        return
    print("Answers are remembered for this file. Enter skips a question.")
    answers = {}
    for column, question in questions.items():
        while (typed := typed_answer(f"{question} [y/n] ").lower()) and typed not in _ANSWERS:
            print("Answer y or n, or press Enter.")
        if typed:
            answers[column] = _ANSWERS[typed]
    try:
        with screen(stderr=True).status("Measuring the smaller change"):
            study.answer(answers, by=person)
    except Refused as refused:
        _say_refusal(refused)


def ask_about_parts(study: Study, proposal: ProposalHandle, person: str) -> None:
    """List the parts, and propose the rest without those that the user names."""
    for number, part in enumerate(proposal.parts, 1):
        print(f"{number}. {part}")
    numbers = typed_answer("Leave out which? Their numbers, or Enter for none: ").replace(",", " ").split()
    if not numbers:
        return
    try:
        with screen(stderr=True).status("Measuring the smaller change"):
            study.propose(without=numbers, by=person)
    except Refused as refused:
        _say_refusal(refused)


def _say_refusal(refused: Refused) -> None:
    typed_answer(f"{safe_line(str(refused))}\nPress Enter to go back. ")  # the diff would push it off the screen
