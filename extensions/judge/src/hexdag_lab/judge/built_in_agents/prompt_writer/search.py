"""`PromptSearch`: one turn of the prompt writer. All that it knows of its earlier turns, it reads from the study."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.core.runs.change_summary import DescribedChange
from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.studies.prompt_template import PromptTemplate, flattened
from hexdag_lab.judge.file_changes.experiments.prompt_rules import copies_row
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import Study
from hexdag_lab.lab.study.wrong_rows import WrongRows

from .asking import ask
from .layouts import are_classes, layout_ideas
from .places import PlacedPrompt, PromptSubmission, find_prompt
from .wording import prompt_from, question_about

MAX_EXPERIMENTS = 7  #: with the hidden half, that makes eight passes
MAX_QUESTIONS = 5
MAX_QUESTIONS_WITHOUT_GAIN = 2  #: in a row
NEGLIGIBLE_LEAD = 0.01  #: of the score; a longer prompt costs more in every later call
CHANCE_ROWS = 3  #: even an added line of nonsense can turn this many answers
REWORD = "Reword the prompt to fix its wrong rows"
NO_MODEL = "the score rests on no call of a language model"
NO_PROMPT = "no string of the changeable nodes is in the requests; name the node that has the prompt in may_change"
NO_MONEY = "the money that is left is needed for the verdict"


def negligible_lead(score: float, rows: int) -> float:
    """Return the largest lead that is no reason for a longer prompt."""
    return abs(score) * max(NEGLIGIBLE_LEAD, CHANCE_ROWS / rows)


class PromptSearch:
    """Each experiment replaces the whole text of one parent, so that any of them can be discarded alone.

    Args:
        route: The model that writes wordings.
    """

    def __init__(self, study: Study, route: ModelRoute | None) -> None:
        self._study = study
        self._route = route
        self._own = [experiment for experiment in study.experiments if experiment.by == study.agent]
        self._lacks_money = False

    def next_change(self) -> PromptSubmission | None:
        """Return the next experiment. Without one, the writer is done, unless it only waits for a score."""
        study = self._study
        if any(experiment.state is NodeState.RUNNING for experiment in self._own):
            return None
        if not study.terms.calls.routes:
            study.report_done(NO_MODEL)
            return None
        self._discard_longer_prompts()
        for parent in (self._best_of_others(), study.baseline):
            if (prompt := find_prompt(study, parent)) is not None:
                break
        else:
            study.report_done(NO_PROMPT)
            return None
        try:
            change = next(self._changes(parent, prompt), None) if len(self._own) < MAX_EXPERIMENTS else None
        except Refused as refused:
            if refused.rule != "rows":
                raise
            study.report_done(str(refused))
            return None
        if change is None:
            study.report_done(NO_MONEY if self._lacks_money else "")
        return change

    def _best_of_others(self) -> Experiment:
        best = self._study.best
        return (best.parent or best) if best.by == self._study.agent else best

    def _prompt_of(self, experiment: Experiment, parent: PlacedPrompt) -> PromptTemplate:
        found = find_prompt(self._study, experiment) if experiment in self._own else None
        return (found or parent).template

    def _changes(self, parent: Experiment, prompt: PlacedPrompt) -> Iterator[PromptSubmission]:
        """Yield a submission for each idea that is new, allowed and within the budget."""
        wrong = self._study.wrong_rows(parent)
        if not self._study.wrong_rows("best").rows:
            return
        tried = {flattened(self._prompt_of(experiment, prompt).text) for experiment in self._own}
        tried.add(flattened(prompt.template.text))
        for title, template in self._ideas(prompt, wrong):
            is_new = flattened(template.text) not in tried
            if is_new and _is_allowed(prompt.template, template, wrong) and self._can_pay_for(template, prompt, wrong):
                summary = DescribedChange(title)
                yield {**prompt.submission(template), "base": parent.id, "reason": title, "summary": summary}

    def _ideas(self, prompt: PlacedPrompt, wrong: WrongRows) -> Iterator[tuple[str, PromptTemplate]]:
        """Yield new prompts with their titles: first the layouts, which are free, then a model's rewordings."""
        study = self._study
        old = prompt.template
        labels = wrong.labels if are_classes(wrong.labels, wrong.total) else ()
        answers = {row.answer for row in wrong.rows}
        has_other_answers = not answers.issubset(labels) or len(answers) == 1  # the code may have a default
        titles = {experiment.reason for experiment in self._own}
        for idea in layout_ideas(old.text, labels, has_other_answers=has_other_answers):
            if idea.title not in titles:
                yield idea.title, old._replace(text=idea.text)
        while self._route is not None and not self._lacks_money and self._may_ask():
            best = self._prompt_of(study.best, prompt)
            turn = len(study.own_looks())
            question = question_about(best, study.wrong_rows("best").rows, labels, study.terms.goal, turn)
            try:
                answer = ask(study, self._route, question)
            except HexdagError as error:
                if study.open:
                    study.note(f"{self._route.model} gave no wording: {str(error)[:500]}", by=study.agent)
                return
            if (template := prompt_from(answer, best, labels, wrong.inputs)) is not None:
                yield REWORD, template

    def _may_ask(self) -> bool:
        looks = self._study.own_looks()
        since_gain = [look for look in looks if look.at > self._study.best.at]
        has_failed = any(look.error is not None for look in looks)
        return not has_failed and len(looks) < MAX_QUESTIONS and len(since_gain) < MAX_QUESTIONS_WITHOUT_GAIN

    def _can_pay_for(self, template: PromptTemplate, prompt: PlacedPrompt, wrong: WrongRows) -> bool:
        """Whether the money lasts for an experiment with this prompt, and for a verdict on it or on the best."""
        study = self._study
        calls = study.terms.calls
        baseline = find_prompt(study, study.baseline) or prompt
        input_length = sum(map(len, wrong.inputs)) / wrong.total

        def growth(text: str) -> float:
            return (len(text) + input_length) / (len(baseline.template.text) + input_length)

        longer = max(growth(template.text), growth(self._prompt_of(study.best, prompt).text))
        baseline_passes = 0 if calls.recorded is not None else 1
        verdict = max(float(calls.one_pass_cost), (baseline_passes + longer) * float(calls.hidden_cost))
        needed = growth(template.text) * float(calls.experiment_cost) + verdict
        can_pay = needed <= calls.limit - study.feed.state.paid
        self._lacks_money |= not can_pay
        return can_pay

    def _discard_longer_prompts(self) -> None:
        """Discard our best experiment for as long as another of ours does as well with a shorter prompt."""
        study = self._study
        best = study.best
        if best not in self._own or best.score is None or (prompt := find_prompt(study, best)) is None:
            return
        length = len(prompt.template.text)
        negligible = negligible_lead(best.score, study.wrong_rows(best).total)
        for other in self._own:
            if other.score is None or other.discarded is not None or (other.gain or 0.0) <= 0:
                continue
            is_as_good = study.terms.gain(other.score, best.score) <= negligible
            has_children = any(experiment.parent == best for experiment in study.experiments)
            if is_as_good and not has_children and len(self._prompt_of(other, prompt).text) < length:
                with suppress(Refused):  # it is being proposed
                    best.discard(f"{other.id} does as well with a shorter prompt", by=study.agent)
                    self._discard_longer_prompts()
                return


def _is_allowed(old: PromptTemplate, new: PromptTemplate, wrong: WrongRows) -> bool:
    """Whether a new prompt has the same placeholders as the old one, and copies the words of no row."""
    written = new if new.style == "f-string" else PromptTemplate.parse(new.value(), new.style)
    return written.all_placeholders() == old.all_placeholders() and not copies_row(old.text, new.text, wrong.inputs)
