"""Records what an answer's function warns of and draws. This runs inside the sandbox, in a process that ends with the
call, so nothing is undone afterwards."""

from __future__ import annotations

import logging
import sys
import traceback
import warnings
from dataclasses import dataclass
from io import BytesIO
from types import ModuleType
from typing import Any

from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.support.import_hooks import on_import
from hexdag_lab.support.open_figures import close
from hexdag_lab.worker.cell import figures
from hexdag_lab.worker.cell.recording import Recording

MAX_WARNINGS, MAX_FIGURES = 8, 20
MAX_MESSAGE, MAX_CODE = 500, 120  #: characters of a warning, and of the line of code that has caused it


class WarningLog(logging.Handler):
    """Writes each warning once, as a line of the recording's stderr. `file` is that of the agent's code."""

    def __init__(self, recording: Recording, file: str) -> None:
        super().__init__(logging.WARNING)
        self._recording, self._file = recording, file
        self._lines: set[str] = set()

    def install(self) -> None:
        sys.stderr = sys.stdout  # a progress bar is no warning
        warnings.showwarning = lambda message, category, *_: self._add(category.__name__, str(message))
        logging.root.addHandler(self)

    def emit(self, record: logging.LogRecord) -> None:
        if record.pathname == self._file:  # libraries log about their caches and fonts
            self._add(record.levelname, record.getMessage())

    def _add(self, category: str, message: str) -> None:
        if len(self._lines) > MAX_WARNINGS:
            return
        line = f"{category}: {_short_line(message, MAX_MESSAGE)}"
        # NumPy blames a line of its own, which the reader does not know.
        if frames := [frame for frame in traceback.extract_stack() if frame.filename == self._file]:
            line += f" (at: {_short_line(frames[-1].line or '', MAX_CODE)})"
        if line in self._lines:
            return
        self._lines.add(line)
        if len(self._lines) > MAX_WARNINGS:
            line = f"UserWarning: only the first {MAX_WARNINGS} warnings are shown"
        self._recording.write("stderr", f"{line}\n")


def _short_line(text: str, most: int) -> str:
    line = " ".join(masked_text(text).split())  # first, since half of a key would not be recognized
    return shortened(line, most)


@dataclass(eq=False)
class _Drawing:
    """What a figure has had on it, from one clearing to the next."""

    figure: Any
    saved: bytes = b""  #: the file as which it was last saved to memory, as each figure in a result is
    picture: Picture | None = None


class FigureLog:
    """Follows the figures of Matplotlib, also those that are closed or cleared, and those that pyplot does not know."""

    def __init__(self, recording: Recording) -> None:
        self._recording = recording
        self._drawings: list[_Drawing] = []
        self._latest: dict[Any, _Drawing] = {}  # by figure
        self._has_more = False

    def install(self) -> None:
        on_import("matplotlib.figure", self._patch)

    def show(self, result: bytes) -> None:
        """Add the figures to the recording, except those that are in the encoded result."""
        unreturned = [each for each in self._drawings if not (each.saved and each.saved in result)]
        for drawing in list(self._latest.values()):
            if drawing in unreturned and not figures.was_shown(drawing.figure, self._recording):
                self._finish(drawing)
        pictures = [drawing.picture for drawing in unreturned if drawing.picture is not None]
        for picture in pictures:
            self._recording.display({"image/png": picture.png})
        if pictures and self._has_more:
            warnings.warn(f"only the first {MAX_FIGURES} figures are shown", stacklevel=1)

    def _patch(self, module: ModuleType) -> None:
        plain_clear, plain_savefig = module.Figure.clear, module.Figure.savefig

        def clear(figure: Any, *args: Any, **kwargs: Any) -> None:  # a new figure calls this too
            self._begin(figure)
            plain_clear(figure, *args, **kwargs)

        def savefig(figure: Any, fname: Any, **kwargs: Any) -> None:
            plain_savefig(figure, fname, **kwargs)
            if figure in self._latest and isinstance(fname, BytesIO):
                self._latest[figure].saved = fname.getvalue()

        module.Figure.clear, module.Figure.savefig = clear, savefig
        # As in Jupyter, the next plot after `plt.show()` begins a new figure.
        sys.modules["matplotlib.backend_bases"].FigureManagerBase.show = lambda manager: close(manager.canvas.figure)

    def _begin(self, figure: Any) -> None:
        if (earlier := self._latest.pop(figure, None)) is not None:
            self._finish(earlier)
        if len(self._drawings) == MAX_FIGURES:
            self._has_more = True
            return
        self._drawings.append(_Drawing(figure))
        self._latest[figure] = self._drawings[-1]

    def _finish(self, drawing: _Drawing) -> None:
        if figures.is_empty(drawing.figure):
            self._drawings.remove(drawing)
            return
        try:
            drawing.picture = Picture.from_figure(drawing.figure)
        except Exception as error:  # such as a label with bad TeX; the result does not depend on it
            warnings.warn(f"a figure cannot be drawn: {type(error).__name__}: {error}", stacklevel=1)
