"""How often does `improve FILE` say "better" for another seed, or for no change?

    python -m extensions.judge.tests.benchmarks.improve_verdicts [STUDIES] [--write]

A study without an effect proposes the best of three experiments. Each notebook has new rows and serves five studies,
which then need no new plain run; they share its test rows, so only the notebooks are independent.
"""

from __future__ import annotations

import io
import tempfile
from collections import Counter
from contextlib import chdir, redirect_stdout
from pathlib import Path

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import CELLS, notebook_text, write_rows
from hexdag_lab.judge.plain_files.judging.first_stage import prepare_folds, run_file
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.study.opening import open_file_study, start_file_run
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from tests.benchmarks.page import command

STUDIES_EACH = 5

FOREST = """from sklearn.ensemble import ExtraTreesClassifier
model = ExtraTreesClassifier(3{seed})
model.fit(X_train, y_train)
accuracy_score(y_test, model.predict(X_test))"""
#: the baseline, and its experiment number n. The rule for seeds does not see the last two, which the interval must.
NO_EFFECT = {
    "another seed": (FOREST.format(seed=", random_state=0"), FOREST.format(seed=", random_state={n}")),
    "a seed for unseeded code": (FOREST.format(seed=""), FOREST.format(seed=", random_state={n}")),
    "a comment in unseeded code": (FOREST.format(seed=""), FOREST.format(seed="") + "  # {n}"),
    "other draws in unseeded code": (FOREST.format(seed=""), "np.random.random({n})\n" + FOREST.format(seed="")),
    "another seed, and a print": (
        FOREST.format(seed=", random_state=0"),
        "print(len(X_train))\n" + FOREST.format(seed=", random_state={n}"),
    ),
}


def without_effect(lab: hx.Lab, studies: int) -> str:
    verdicts, kinds = Counter[str](), list(NO_EFFECT.values())
    options = StudyOptions(agents=(), experiments=3, seconds=3600)
    for first in range(0, studies, STUDIES_EACH):
        baseline, changed = kinds[first // STUDIES_EACH % len(kinds)]
        write_rows(Path(), 200, seed=first)
        path = Path(f"rows_{first}.ipynb")
        path.write_text(notebook_text([*CELLS[:4], baseline]).replace('df.plot(kind=\\"no such kind\\")', "pass"))
        request = file_request(path, None, None, folds=1)
        prepared = prepare_folds(run_file(request, options.allowed))
        for number in range(first, min(first + STUDIES_EACH, studies)):
            study = open_file_study(lab, start_file_run(lab, prepared), request, prepared, options)
            for n in range(3 * number + 1, 3 * number + 4):
                study.submit(cells={5: changed.format(n=n)}, base="baseline")
            proposal = study.wait()
            verdicts["no proposal" if proposal is None else proposal.evidence.verdict] += 1
    counts = ", ".join(f"{count} {verdict}" for verdict, count in sorted(verdicts.items()))
    share = f'{verdicts["better"] / studies:.1%} say "better"'
    return f"Of {studies} studies without an effect, {share} ({counts})."


def sentence(studies: int) -> str:
    with (
        tempfile.TemporaryDirectory() as folder,
        chdir(folder),
        redirect_stdout(io.StringIO()),
        hx.Lab(owner="dana") as lab,
    ):
        return without_effect(lab, studies)


if __name__ == "__main__":
    command("improve_verdicts", __doc__, sentence, 200, what="studies")
