"""The checks of a file that calls a model. Agents and pull requests read their findings, so none quotes an answer.

For `rows_in_prompt`, a judge may see the label, inputs of one or two words do not count, and the options of a question
are no leak. If most rows are in the requests for a few others, as the lines of a dialogue are, that is only a warning.
"""

from __future__ import annotations

import ast
import re
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.evidence.finding import Finding, caution, failed, not_run, passed, remark

from .alignment import AlignedScore, is_same_label
from .labels import tell_each_other
from .probe import ReplayProbe
from .row_map import RowMap
from .scored_pass import NAME_ROWS, AnsweredRow, ScoredPass, ScoreName
from .sites import CodeStatement, callee_name
from .words import mentions, words_of

MAX_NAMED_ROWS = 5
MIN_WORDY_ANSWERS = 2  #: one wrong answer may name its label by chance
MIN_WORDS_OF_EXAMPLE = 3  #: a shorter input may be in a prompt by chance
_DRAWS = {"sample", "shuffle", "choice", "choices", "permutation", "train_test_split"}
_DATE_FORMATS = ("%Y-%m-%d", "%d.%m.%Y", "%m/%d/%Y", "%d/%m/%Y", "%B %d, %Y", "%d %B %Y")


class PassFacts(NamedTuple):
    """What the checks reason from.

    Attributes:
        has_label_in_prompt: Whether the scored requests change with the labels.
        rivals: The scores of the file's other prompts or models.
        seeded: The global generators that the file has seeded.
    """

    scored: ScoredPass
    rows: RowMap
    score: AlignedScore
    probed: ReplayProbe
    has_label_in_prompt: bool
    rivals: Sequence[ScoreName]
    locate: Callable[[CodeStatement], Place]
    seeded: frozenset[str]

    def place_of_call(self) -> Place:
        """Return the innermost line of the user's code that asks the model."""
        number = next(number for row in self.scored.rows for number in row.calls)
        stack = self.rows.tracer.calls[number].stack
        sites = (site for site in self.rows.tracer.code.sites if stack and site.position == stack[-1])
        return next((self.locate(site.statement) for site in sites), self.scored.place)

    def name_rows(self, rows: Iterable[AnsweredRow]) -> str:
        """Return "rows 3, 17 and 40", counted from 0."""
        chosen = set(rows)
        numbers = [str(number) for number, row in enumerate(self.scored.rows) if row in chosen]
        return f"{'row' if len(numbers) == 1 else 'rows'} {listed(numbers, most=MAX_NAMED_ROWS)}"


def check_guessed_rows(facts: PassFacts) -> Iterator[Finding]:
    """Does anything suggest that the rows were guessed wrongly?"""
    if facts.scored.doubt:
        yield caution("model_calls", facts.scored.doubt, NAME_ROWS).at(facts.scored.place)


def check_failed_calls(facts: PassFacts) -> Iterator[Finding]:
    """Have errors become answers, or have rows been dropped for them?"""
    scored = facts.scored
    lost = [row for row in scored.rows if row.failure]
    if not lost:
        yield passed("failed_calls", "Each row has got its answer")
        return
    errors = Counter(scored.calls[number].receipt.error for row in lost for number in row.calls)
    error = max(errors.keys() - {""}, key=lambda text: errors[text])
    text = f"The calls for {len(lost):,} of {counted(len(scored.rows), 'row')} have failed ({error})"
    labels = {str(row.label) for row in scored.rows if row.label is not None}
    is_class = [scored.has_predictions and str(row.prediction) in labels for row in lost]
    if any(row.mark is None for row in lost):
        text += ", and your score leaves these rows out"
    elif any(is_class) or any(row.mark != scored.worst_mark for row in lost):
        text += ", and your code turns the error into an answer that can count as right"
    else:
        text += ", and your score counts them as wrong answers"
    advice = "check again: only the failed calls are sent"
    if re.search(r"40[13]", error):
        advice = "set a key that the server accepts, and check again"
    elif "unreachable" in error:
        advice = "start the server or correct its address, and check again"
    elif not any(row.failure == "transient" for row in lost):
        advice = "correct the request; report.calls has the server's message"
    yield caution("failed_calls", text, advice).at(facts.place_of_call())


def check_cut_answers(facts: PassFacts) -> Iterator[Finding]:
    """Have answers hit their token limit?"""
    scored = facts.scored
    classes = scored.classes()
    cut = [row for row in scored.rows if any(scored.calls[number].is_cut_short(classes) for number in row.calls)]
    if not cut:
        yield passed("cut_answers", "No answer was cut off")
        return
    text = f"The token limit has cut off {counted(len(cut), 'answer')} ({facts.name_rows(cut)})"
    yield caution("cut_answers", text, "raise the limit, or ask for a shorter answer").at(facts.place_of_call())


def check_unparsed_answers(facts: PassFacts) -> Iterator[Finding]:
    """What does the code make of answers that are none of the labels?"""
    scored = facts.scored
    answered = [row for row in scored.rows if row.calls and not row.failure]
    classes = scored.classes()
    kept_answers = {row.answer for row in answered if row.mark is not None}
    dropped = [row for row in answered if row.mark is None]
    if dropped and (field := _field_that_selects(facts)) is not None:
        text = f"The score is of {len(scored.scored_rows):,} of the {counted(len(scored.rows), 'row')} that were asked"
        yield remark("metric", f"{text}, which differ from the others in `{field}`")
    elif dropped and scored.doubt:  # they may be in a score that was not found
        return
    elif dropped and all(row.answer not in kept_answers for row in dropped):
        yield _dropped(facts, dropped)
    elif classes and not scored.judge_calls:
        yield _outside_labels(facts, [row for row in answered if row.mark is not None], classes)
    elif not scored.judge_calls:
        yield from _wordy(facts, answered)


def _wordy(facts: PassFacts, rows: list[AnsweredRow]) -> Iterator[Finding]:
    """Yield a warning if answers have the right label but count as wrong. This serves rows with unique labels."""
    wrong = (row for row in rows if row.mark == facts.scored.worst_mark)
    wordy = [row for row in wrong if mentions(row.answer, row.label) and mentions(row.prediction, row.label)]
    # An answer that weighs each option, or quotes its passage, has the label without giving it.
    wordy = [row for row in wordy if not mentions(facts.scored.calls[row.calls[0]].prompt(), row.label)]
    if len(wordy) >= MIN_WORDY_ANSWERS:
        text = f"{len(wordy):,} answers have the right label, but count as wrong ({facts.name_rows(wordy)})"
        yield caution("unparsed_answers", text, "parse the label out, or ask for it alone").at(facts.place_of_call())


def _field_that_selects(facts: PassFacts) -> str | None:
    """Return the column, such as the kind of task, that has told which rows are scored before they were asked."""
    rows = facts.scored.rows
    label = facts.probed.label
    for field, _ in facts.score.fields:
        is_label = field.is_named_like_label or (label is not None and tell_each_other(label, field))
        kept = {field.values.get(row.input) for row in rows if row.mark is not None}
        left_out = {field.values.get(row.input) for row in rows if row.mark is None}
        are_classes = len(kept | left_out) <= len(rows) / 2
        if field.name and not is_label and are_classes and kept.isdisjoint(left_out):
            return field.name
    return None


def _dropped(facts: PassFacts, dropped: list[AnsweredRow]) -> Finding:
    """Return the finding for rows that the score leaves out because their answer was not parsed."""
    scored = facts.scored
    text = (
        f"The score leaves out {counted(len(dropped), 'row')} whose answer was not parsed ({facts.name_rows(dropped)})"
    )
    finding = failed("unparsed_answers", text, "count such an answer as wrong").at(scored.place)
    if scored.scorer is not None:
        return finding
    marks = [scored.worst_mark if row.mark is None else row.mark for row in scored.rows if not row.failure]
    return replace(finding, honest_value=scored.mean_of(marks))


def _outside_labels(facts: PassFacts, rows: list[AnsweredRow], classes: set[str]) -> Finding:
    """Return a warning if some answers are none of the labels, or else a finding that the check has passed."""
    scored = facts.scored
    without_label = {row for row in rows if not any(label in words_of(row.answer) for label in classes)}
    outside = [row for row in rows if _is_own_label(row) or row in without_label]
    guessed = []
    if scored.has_predictions:
        labels = {str(row.label) for row in rows}
        # The code may clean its labels first, so a right prediction shows how one is spelled.
        labels |= {str(row.prediction) for row in rows if _is_own_label(row) and row.mark != scored.worst_mark}
        outside = [row for row in rows if str(row.prediction) not in labels or _is_own_label(row)]
        # Labels such as 0 and 1 are in no answer. But a default makes one class of all that it cannot read.
        if len(without_label) < len(rows) / 2:
            guessed = [row for row in without_label if str(row.prediction) in labels]
    if guessed and len({row.prediction for row in guessed}) == 1:
        text = f"Your code takes {counted(len(guessed), 'answer')} without any label for {guessed[0].prediction!r}"
        advice = "ask for the label alone, and count what you cannot parse as wrong, which may lower the score"
        return caution("unparsed_answers", f"{text} ({facts.name_rows(guessed)})", advice).at(scored.place)
    outside = [row for row in outside if row.mark == scored.worst_mark]
    if not outside or (not scored.has_predictions and any(row.mark != scored.worst_mark for row in without_label)):
        return passed("unparsed_answers", "Each answer is one of your labels")
    advice = _advise_on_other_answers(scored, outside, classes)
    verb = "is none of your labels, and counts" if len(outside) == 1 else "are none of your labels, and count"
    text = f"{counted(len(outside), 'answer')} {verb} as wrong ({facts.name_rows(outside)})"
    return caution("unparsed_answers", text, advice).at(facts.place_of_call())


def _is_own_label(row: AnsweredRow) -> bool:
    return is_same_label(row.prediction, row.label)


def _advise_on_other_answers(scored: ScoredPass, rows: list[AnsweredRow], classes: set[str]) -> str:
    """Return the advice that helps most of the rows whose answer is none of the labels."""
    if not any(row.answer for row in rows):
        return "these answers are empty or None, as after a refusal; report.calls has their requests"
    if all(map(_is_own_label, rows)):
        return "they differ from the right label only in capitals or blanks, so clean them as you clean the labels"
    wordy = sum(mentions(row.answer, row.label) for row in rows)
    prompt = words_of(" ".join(scored.calls[number].prompt() for number in rows[0].calls))
    lists_labels = all(label in prompt for label in classes)
    if not lists_labels and wordy < len(rows) / 2:
        return "list the labels in the prompt, and ask for the label alone"
    if wordy:
        return f"the right label is in {wordy:,} of them, so parse it out, or ask for the label alone"
    return "read them in report.calls, and map those that mean a label to it"


def check_rows_in_prompt(facts: PassFacts) -> Iterator[Finding]:
    """Are scored rows among the examples, or does a request have its row's label?"""
    scored = facts.scored
    examples = _examples(facts)
    shown = [row for row in scored.scored_rows if row.input in examples]
    if shown and not facts.has_label_in_prompt and (scored.doubt or _may_be_context(facts, shown)):
        text = f"The texts of {counted(len(shown), 'scored row')} are also in the requests for other rows"
        yield caution("rows_in_prompt", text, "see that their labels are not").at(facts.place_of_call())
    elif shown:
        text = f"The prompt has {counted(len(shown), 'scored row')} among its examples ({facts.name_rows(shown)})"
        advice = "write examples of your own, or take them from rows that no version has scored"
        yield failed("rows_in_prompt", text, advice).at(facts.place_of_call())
    elif facts.has_label_in_prompt:
        text = "The requests change when the rows get other labels, so the model is told the answer"
        yield failed("rows_in_prompt", text, "leave the label out of the prompt").at(facts.place_of_call())
    else:
        yield passed("rows_in_prompt", "No scored row is among the examples")


def _may_be_context(facts: PassFacts, shown: list[AnsweredRow]) -> bool:
    """Whether rows in other rows' prompts are context, as in a dialogue: most are shown, each in few requests.

    Examples, by contrast, are few or come with their labels.
    """
    count = len(facts.scored.scored_rows)
    are_rare = all(2 * len(facts.rows.prompts.find(row.input)) < count for row in shown)
    return are_rare and 2 * len(shown) >= count


def _examples(facts: PassFacts) -> set[str]:
    """Return the inputs that appear in the prompts of other rows, as few-shot examples do."""
    rows = facts.rows
    numbers = {number for row in facts.scored.rows for number in row.calls} - facts.scored.judge_calls
    return {
        text
        for number in numbers
        for text in rows.named[number]
        if len(words_of(text).split()) >= MIN_WORDS_OF_EXAMPLE
        and words_of(text) in rows.prompts.prompts[number]
        and not any(mentions(own, text) for own in rows.owners[number])
    }


def check_label_leak(facts: PassFacts) -> Iterator[Finding]:
    """Do the predictions stay the same with false labels?"""
    scored = facts.scored
    if not scored.is_probed:
        if not scored.judge_calls or any(row.label is not None for row in scored.rows):  # a judge needs none
            text = "Not checked with false labels, because the check could not tell which values are the labels"
            advice = NAME_ROWS
            if scored.has_named_rows or scored.has_named_labels:
                text = "Not checked with false labels, because the check could not trace them to a column"
                advice = "see for yourself that no request has its row's label"
            yield not_run("label_leak", text, advice)
        return
    call = facts.score.column.metric
    if call is None or facts.score.column.kind == "formula":  # the grader covers these
        return
    if scored.judge_calls or facts.has_label_in_prompt or facts.probed.has_other_rows:
        return
    site = facts.score.column.sites[0]
    side = 1 - facts.score.position
    again = [Counter(map(str, seen.call.arguments[side])) for seen in facts.probed.tracer.metrics if seen.site == site]
    if not again or Counter(map(str, call.arguments[side])) in again:
        yield passed("label_leak", "The predictions stay the same with false labels")
        return
    text = "The predictions that this line scores change when the rows get other labels"
    yield failed("label_leak", text, "make each prediction from the answer alone").at(scored.place)


def check_repeatable(facts: PassFacts) -> Iterator[Finding]:
    """Does the next run ask the same?"""
    tracer = facts.rows.tracer
    first_call = max(seen.point.clock for seen in tracer.calls)
    for site, point, _ in tracer.tables:
        details = tracer.code.sites[site]
        if point.clock < first_call and _is_unseeded_draw(details.node, facts.seeded) and _is_used(details.statement):
            text = "Rows are drawn without a seed, so each of your own runs asks about others. The check pins the draw"
            advice = "give it a seed, as in df.sample(100, random_state=0) or random.seed(0)"
            yield caution("repeatable", text, advice).at(facts.locate(details.statement))
            break
    prompts = [call.prompt() for call in facts.scored.own_calls() if call.is_chat]
    if any(all(time.strftime(form) in prompt for prompt in prompts) for form in _DATE_FORMATS):
        text = "The prompt has today's date, so its answers cannot be replayed tomorrow"
        yield caution("repeatable", text, "use a fixed date while you compare prompts").at(facts.place_of_call())


def _is_unseeded_draw(node: ast.AST, seeded: frozenset[str]) -> bool:
    if not isinstance(node, ast.Call) or callee_name(node) not in _DRAWS:
        return False
    if any(keyword.arg in ("random_state", "seed", "shuffle") for keyword in node.keywords):
        return False
    callee = ast.unparse(node.func)
    if re.search(r"rng|Random|generator", callee):  # a generator of the user's own
        return False
    return ("random" if callee.startswith("random.") else "numpy") not in seeded


def _is_used(statement: CodeStatement) -> bool:
    """Whether a statement keeps its value. A sample that is only shown changes nothing."""
    return not isinstance(statement.node, ast.Expr)


def check_rivals(facts: PassFacts) -> Iterator[Finding]:
    """Does the file compare several prompts or models?"""
    if facts.rivals:
        options = listed([name.option for name in facts.rivals], most=MAX_NAMED_ROWS)
        text = f"This is the score {facts.scored.name.option}, and the file also has {options}"
        yield remark("metric", f"{text}. Choose another with score= or --score")


PASS_CHECKS = (
    check_guessed_rows,
    check_failed_calls,
    check_cut_answers,
    check_unparsed_answers,
    check_rows_in_prompt,
    check_label_leak,
    check_repeatable,
    check_rivals,
)


def run_pass_checks(facts: PassFacts) -> tuple[Finding, ...]:
    """Return what all checks find."""
    return tuple(finding for check in PASS_CHECKS for finding in check(facts))
