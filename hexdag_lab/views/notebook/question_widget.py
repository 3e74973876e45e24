"""The live view of a question's cell. A notebook has many, so they share one copy of the workbench's script."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache, partial

import ipywidgets
import traitlets

from hexdag_lab.lab import Run
from hexdag_lab.lab.lab import lab_of
from hexdag_lab.views.model.study_data import SavedPicture
from hexdag_lab.views.render.module import STATIC, bundle_text
from hexdag_lab.views.session.question_part import QuestionPart
from hexdag_lab.views.session.user_session import Identity, UserSession

from .widget import BenchWidget


class _Script(ipywidgets.Widget):  # type: ignore[misc]  # ipywidgets has no types
    """Carries the script to the page. It is never displayed."""

    text = traitlets.Unicode().tag(sync=True)


@cache
def _script() -> _Script:
    return _Script(text=bundle_text("workbench"))


class QuestionWidget(BenchWidget):
    """The keywords are those of `QuestionPart`."""

    _esm = (STATIC / "widgets" / "shared_script.js").read_text("utf-8")
    script = traitlets.Unicode().tag(sync=True)  # the id of the model that has the script

    def __init__(
        self, run: Run, node: str, *, source: str, variables: Mapping[str, object], picture: Callable[[], SavedPicture]
    ) -> None:
        if _script().comm is None:  # the user has closed all widgets
            _script.cache_clear()
        lab = lab_of(run)
        user = UserSession(lab, Identity(lab.owner.id, "notebook"))
        open_part = partial(QuestionPart, user, run, node, source=source, variables=variables, picture=picture)
        super().__init__(open_part, kind="Question", hides=picture()["css_class"], script=_script().model_id)

    def refresh(self) -> None:
        assert isinstance(self.bench, QuestionPart)
        self.bench.refresh()
