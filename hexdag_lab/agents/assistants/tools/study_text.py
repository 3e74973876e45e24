"""Studies and experiments as text for a model. Whatever an agent or its code has written stands in frames."""

from __future__ import annotations

import json
import time
from bisect import bisect_right
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from typing import Any, cast

from hexdag_lab.agents.prompts.context import framed, framed_lines
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed, span
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.text_nodes import own_params
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import SOURCE
from hexdag_lab.core.dag.regions import tidying_in
from hexdag_lab.core.evidence.finding import findings_in
from hexdag_lab.core.machine.explain.diffs import experiment_diff
from hexdag_lab.core.machine.studies.control import control_finding
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.intervening import describe_flags, why_excluded
from hexdag_lab.core.machine.studies.notes import latest_notes
from hexdag_lab.core.machine.studies.scope import chain, readable
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.runs.experiment import CONTROL
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.lab.source_change import stored_functions
from hexdag_lab.lab.study.changes import withheld_in
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import Study
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.serialization.preview import Preview, parts_of
from hexdag_lab.support.judge_registry import load_part
from hexdag_lab.worker.failures import last_own_line, shortened

from .assistant_view import pictures_in
from .pages import WHOLE

ERROR, LINE, PRINTS = 200, 100, 120  #: characters of each in the short answer about an experiment
REASON, VALUE = 120, 40  #: characters of each in a list of experiments
MAX_STALE_LENGTH = 400  #: characters about what still names the old model
LATEST = 3  #: experiments whose short answers `study` repeats
MAX_LISTED = 6  #: experiments in the `study` of a file
MAX_NOTES = 10  #: in `study`
MAX_NOTES_LENGTH = 1200  #: characters of them together
INPUT = 600  #: tokens of the description of one input
METRICS = 6  #: other numbers in the short answer about an experiment
_ADVICE = {
    "random": "A gain below twice its `noise` is luck.",
    "changed": "Only the owner can fix that: report it, and do not work around it.",
}


def overview(study: Study) -> dict[str, Any]:
    """Return a study's goal, limits and rules, and its best score."""
    state, terms = study.feed.state, study.terms
    record = study_of(state)
    answer: dict[str, Any] = {"study": study.id, "status": study.status}
    answer |= {"goal": terms.goal} if terms.goal else {}
    answer |= {
        "objective": f"{'minimize' if terms.best == 'min' else 'maximize'} {terms.label}",
        "baseline": _rounded(terms.baseline.mean),
        "best": {"id": record.best, "score": _rounded(record.experiments[record.best].score)},
    }
    answer |= {f"baseline_{key}": value for key, value in _beside_the_score(study.baseline).items()}
    answer["control"] = control_text(record)
    if (simplest := study.simplest) != record.best:
        size = {"lines": simplest.lines, "lines_of_best": study.best.lines, "seconds": round(simplest.seconds, 2)}
        answer["simplest"] = {"id": simplest.id, "score": _rounded(simplest.score), **size}
    if not study.open:
        return answer
    count = "any number of" if terms.max_experiments is None else terms.experiments - record.used
    left = f"{count} experiments, {span(record.seconds_left(time.time()))}"
    rules = _node_rules(state.dag, terms) if terms.plan is None else load_part("file_rules")(terms.plan, study.cells)
    if terms.sandbox is not None and not terms.subject.holdout.is_in_code:  # no code of an agent runs there
        rules.append(f"Sandbox: {'; '.join(terms.sandbox.allows())}.")
    if terms.holdout:
        rules.append(f"The holdout {terms.holdout_label} is hidden until the end.")
    return answer | {"left": f"{left}; {span(terms.timeout)} for each", "rules": " ".join(rules)} | requests(record)


def requests(study: StudyState) -> dict[str, Any]:
    """Return the changes that reviewers have asked for, as part of an answer; nothing if there are none."""
    if not study.requests:
        return {}
    proposed = {id_: experiment for experiment, id_ in study.proposed}
    lines = []
    for request in study.requests:
        where = f", in {listed(request.nodes)}" if request.nodes else ""
        text = framed_lines(request.text or "no reason given", request.by, WHOLE)
        lines.append(safe_line(f"{request.by} asks for changes to {proposed[request.proposal]}{where}: ") + text)
    task = (
        "Meet these requests by experiments. Then pass the one that meets them best to `finish_study`, even if its "
        "score is lower, and before your experiments are used up: at the limit only a better score is proposed."
    )
    return {"requests": lines, "task": task}


def notes(study: Study, *, in_full: bool = False) -> dict[str, str]:
    """Return the notes as part of an answer; nothing if there are none. By default, only the start of the latest."""
    shown = study.notes if in_full else latest_notes(study.notes, MAX_NOTES)
    if not shown:
        return {}
    # One line each, so that no note can pose as somebody else's.
    lines = [f"{note.byline(study.id)}: {' '.join(note.text.split())}" for note in shown]
    hint = _more_hint(len(study.notes) - len(shown))
    if not in_full and sum(map(len, lines)) > MAX_NOTES_LENGTH:
        length = _fair_share([*map(len, lines)], MAX_NOTES_LENGTH)
        lines = [_cut(line, length) for line in lines]
        hint = "\n`experiments` has all notes in full"
    return {"notes": framed_lines("\n".join(lines), "notes", WHOLE) + hint}


def _fair_share(lengths: Sequence[int], total: int) -> int:
    """Return the length to which the longest texts must be cut, so that all fit into `total`."""
    return bisect_right(range(1, total + 1), total, key=lambda share: sum(min(share, length) for length in lengths))


def checks(study: Study) -> dict[str, str]:
    """Return what the checks of a file have found, as part of an answer; nothing for a graph."""
    # Later, experiments and notes need that room, and tell more than the unchanged file does.
    if study.plan is None or not study.open or len(study.experiments) > MAX_LISTED:
        return {}
    return cast(dict[str, str], load_part("file_checks")(study.plan))


def history(study: Study) -> dict[str, Any]:
    """Return what was tried as part of an answer. A file's code is long, so its study lists only a selection."""
    tried = study.experiments
    if not tried:
        return {"tried": tried_text(tried)}
    if study.plan is None or len(tried) <= MAX_LISTED:
        return {"tried": tried_text(tried), "latest": [summary(study, latest) for latest in tried[-LATEST:]]}
    state = study_of(study.feed.state)
    steps = {record.id for record in state.lineage(state.best)}
    notable = [experiment for experiment in tried if experiment.id in steps or experiment.record.flags]
    kept = notable[-(MAX_LISTED - LATEST) :]
    kept += [experiment for experiment in tried if experiment not in kept][len(kept) - MAX_LISTED :]
    return {"tried": tried_text(sorted(kept, key=tried.index)) + _more_hint(len(tried) - len(kept))}


def _more_hint(count: int) -> str:
    return f"\n`experiments` lists {count:,} more" if count else ""


def _node_rules(dag: Dag, terms: StudyTerms) -> list[str]:
    rules = [
        f"Change only {listed(terms.may_change)}, or add nodes that feed into them.",
        f"A parameter named like a node gets its result: only {listed(sorted(readable(dag, terms.may_change)))}.",
        "Put new imports at the top of your text; the owner's imports and helpers are there already.",
        "Keep every row, and do not use the labels that are scored, or their code.",
    ]
    if terms.plain:
        rules.append(f"{listed(terms.plain)} must return JSON values, arrays or frames, without other objects.")
    return rules


def control_text(study: StudyState) -> str:
    """Return what the control has found, and what follows from that for an agent."""
    if study.control is None:
        return "not known yet"
    if study.control.answers_vary:
        return f"only the model's answers vary. {_ADVICE['random']}"
    if study.control.outcome == "faithful":
        return "the unchanged code gives the run's results"
    finding = framed_lines(control_finding(study), CONTROL, INPUT)
    return f"{finding} {_ADVICE[study.control.outcome]}"


def changeable(study: Study, dag: Dag) -> list[str]:
    """Return the nodes of an experiment's graph that may be changed."""
    baseline = study.feed.state.dag
    return [name for name in dag if name in study.terms.may_change or name not in baseline]


def scored_nodes(study: Study, dag: Dag) -> frozenset[str]:
    """Return the nodes from the changeable ones down to the objective."""
    return chain(dag, changeable(study, dag), study.terms.objective)


def inputs_text(study: Study, experiment: Experiment) -> str:
    """Describe the results that the changeable nodes take from fixed nodes: shapes, columns and types."""
    if study.plan is not None:
        return cast(str, load_part("file_inputs")(study.plan))
    names = readable(study.feed.state.dag, study.terms.may_change) - {*study.terms.may_change}
    texts = {name: value_text(experiment.preview(name), rows=False) for name in sorted(names)}
    return "\n".join(framed_lines(f"{name}: {text or 'not shown'}", name, INPUT) for name, text in texts.items())


def value_text(shown: Preview, *, rows: bool) -> str:
    """Return a preview as plain lines. Of a table: its size, its columns with their types, and with `rows` its rows."""
    if parts := parts_of(shown):
        lines, first = [], dict[str, str]()
        for key, part in parts:
            head, newline, rest = value_text(part, rows=rows).partition("\n")
            same = first.setdefault(rest, key) if rest and not rows else key
            lines.append(f"[{key}] {head}" + (newline + rest if same == key else f", columns as in [{same}]"))
        return "\n".join(["", *lines, *([f"and {shown.data['more']:,} more"] if shown.data["more"] else [])])
    if shown.kind != "table" or not isinstance(shown.data, Mapping):
        return shown.text
    columns = shown.data["columns"]
    types = groupby(columns, key=lambda column: column["type"])
    heads = "; ".join(f"{', '.join(str(column['name']) for column in group)}: {kind}" for kind, group in types)
    size = shown.text.partition(f": {columns[0]['name']}")[0] if columns else shown.text  # it names some columns
    length, width = [*shown.data["shape"], 0, 0][:2]
    if width > len(columns):
        heads += f"; {width - len(columns):,} more columns, which `inspect` can show"
    if not rows:
        return f"{size}\n{heads}"
    cells, index = shown.data["rows"], shown.data.get("index")
    if index:
        heads = f"index {', '.join(filter(None, index['names']))}".rstrip() + f"; {heads}"
        cells = [[*labels, *row] for labels, row in zip(index["rows"], cells, strict=True)]
    more = ["…"] if width and length > len(cells) else []
    return "\n".join([size, heads, *(", ".join(map(_cell, row)) for row in cells), *more])


def _cell(value: Any) -> str:
    return json.dumps(_rounded(value) if isinstance(value, float) else value, default=str, ensure_ascii=False)


def summary(study: Study, experiment: Experiment) -> dict[str, Any]:
    """Return what has come of an experiment, in about 300 characters at most."""
    answer: dict[str, Any] = {"id": experiment.id}
    if experiment.state is NodeState.RUNNING:
        answer |= {"state": "RUNNING"} | _last_prints(experiment, PRINTS)
        if "output" in answer and study.terms.subject.holdout.is_managed:
            answer["note"] = "a printed score is on shuffled labels, and means nothing"
        return answer
    if experiment.error is None:
        answer |= {"score": _rounded(experiment.score), "gain": _rounded(experiment.gain, 4)}
        answer |= _beside_the_score(experiment)
        answer["best"] = study.best == experiment
        answer |= _stale(study, experiment)
    else:
        answer |= {"state": "FAILED", "error": error_text(experiment)}
    if why := _why_excluded(study, experiment):
        answer["discarded"] = framed(why, experiment.id)
    if experiment.same_as is not None:
        return answer | {"note": f"same as {experiment.same_as}"}
    if study.plan is None or experiment.error is not None:  # a file prints a score on shuffled labels
        answer |= _last_prints(experiment, PRINTS if experiment.error is None else PRINTS // 2)
    if count := len(figures_of(experiment)):
        answer["figures"] = count
    return answer


def _stale(study: Study, experiment: Experiment) -> dict[str, str]:
    """Say what still names the old model. We rename only after a built-in agent."""
    tidying = tidying_in(experiment.dag.nodes.get(CELLS))
    if study.plan is None or tidying.model or not (findings := findings_in(tidying.findings)):
        return {}
    text = " ".join(finding.spell("agent") for finding in findings)
    return {"stale": framed(_cut(text, MAX_STALE_LENGTH), experiment.id)}


def _last_prints(experiment: Experiment, most: int) -> dict[str, str]:
    output = experiment.output.strip()
    return {"output": framed("…" * (len(output) > most) + output[-most:], experiment.id)} if output else {}


def _why_excluded(study: Study, experiment: Experiment) -> str:
    return _cut(why_excluded(study_of(study.feed.state), experiment.record), REASON)


def _beside_the_score(experiment: Experiment) -> dict[str, Any]:
    """Return the noise of an experiment's gain, its run time, and the first of its other numbers."""
    figures: dict[str, Any] = {"seconds": _rounded(round(experiment.seconds, 2), 2)}
    if experiment.noise is not None:
        figures["noise"] = _rounded(experiment.noise, 2)
    if experiment.within_noise is not None:
        figures["within_noise"] = experiment.within_noise
    if experiment.metrics:
        figures["metrics"] = _metrics(experiment, METRICS)
    return figures


def _metrics(experiment: Experiment, most: int | None = None) -> dict[str, float | None]:
    return {_cut(name, VALUE): _rounded(value, 4) for name, value in list(experiment.metrics.items())[:most]}


def error_text(experiment: Experiment) -> str:
    """Return an experiment's error with the line that has failed."""
    line = last_own_line(experiment.traceback)
    at = f" | {_cut(line, LINE)}" if line else ""
    return framed(_cut(experiment.error or "", ERROR - len(at) // 2) + at, experiment.id)


def details(study: Study, experiment: Experiment, shipping: Shipping) -> dict[str, Any]:
    """Return all about an experiment, with its figures as images."""
    record = experiment.record
    answer = {key: value for key, value in summary(study, experiment).items() if key not in ("output", "error")}
    answer |= {"by": record.by, "base": record.parent, "seconds": round(record.seconds, 1)}
    state = study.feed.state
    hidden = withheld_in(state, shipping).hidden
    if record.metrics:
        answer["metrics"] = _metrics(experiment)
    texts = {
        "reason": record.reason,
        "error": f"{experiment.error or ''}\n{shortened(experiment.traceback)}",
        "diff": experiment_diff(
            state, experiment.id, earlier=stored_functions(shipping), hidden=hidden, is_for_agent=True
        ).text,
        "output": experiment.output,
    }
    answer |= {key: framed_lines(text, record.by, WHOLE) for key, text in texts.items() if text.strip()}
    if experiment.flags:
        answer["flags"] = [framed_lines(reason, by, WHOLE) for by, reason in experiment.flags.items()]
    return answer | {"images": figures_of(experiment)}


def figures_of(experiment: Experiment) -> list[str]:
    """Return the pictures that an experiment or a look has displayed or returned, as PNG files in base64."""
    displays = (item.get("data", {}) for _, item in experiment.displays() if not item.get("result"))
    pictures = [data["image/png"] for data in displays if "image/png" in data]
    look = experiment.record.look
    return (list(pictures_in(experiment.preview(look))) if look else []) or pictures


def tried_text(experiments: Iterable[Experiment]) -> str:
    """Return a line for each experiment: its base, author, score, change and reason."""
    lines = [_line(one) for one in experiments]
    return framed_lines("\n".join(lines), "experiments", WHOLE) if lines else "none yet"


def _line(experiment: Experiment) -> str:
    record = experiment.record
    outcome = "running" if record.score is None else f"{record.score:.7g}"
    if record.early_stop is not None and record.failure is not None:
        outcome = f"stopped ({record.failure.message})"
    elif experiment.error is not None:
        outcome = f"failed ({_cut(experiment.error, REASON // 2)})"
    if record.same_as:
        outcome += f", same as {record.same_as}"
    if record.discarded:
        outcome += f", discarded ({_cut(record.discarded, REASON // 2)})"
    if record.flags:
        outcome += f", {'set aside, ' * record.is_set_aside}{_cut(describe_flags(record), REASON)}"
    said = f" | {_cut(record.reason, REASON)}" if record.reason.strip() else ""
    by = safe_line(record.by)
    return f"{record.id} on {record.parent} by {by}: {outcome} | {_cut(_change(experiment), 2 * REASON)}{said}"


def _change(experiment: Experiment) -> str:
    """What differs from its parent: "code of model, model.depth=6"."""
    if experiment.cells or experiment.files:
        return ", ".join(experiment.changed) or "no change"
    old, new, said = (experiment.parent or experiment).dag.nodes, experiment.dag.nodes, []
    for name in experiment.changed:
        if name not in new:
            said.append(f"without {name}")
            continue
        if name not in old or old[name].params.get(SOURCE) != new[name].params.get(SOURCE):
            said.append(f"code of {name}")
        before = masked("", own_params(old[name])) if name in old else {}
        values = {key: repr(value) for key, value in masked("", own_params(new[name])).items()}
        changed = {key: text for key, text in values.items() if key not in before or repr(before[key]) != text}
        said += [f"{name}.{key}={_cut(text, VALUE)}" for key, text in changed.items()]
    return ", ".join(said) or "no change"


def _cut(text: str, most: int) -> str:
    line = " ".join(text[: 8 * most].split())
    return line if len(line) <= most else line[: most - 1] + "…"


def _rounded(value: float | None, digits: int = 7) -> float | None:
    return None if value is None else float(f"{value:.{digits}g}")
