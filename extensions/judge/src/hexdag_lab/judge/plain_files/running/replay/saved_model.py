"""Follows what the changed file saves below its score."""

from __future__ import annotations

from typing import Any

from hexdag_lab.judge.plain_files.probes.saved_model import ModelSave
from hexdag_lab.judge.plain_files.running.tracing.following import CodeFollower, OwnerCall
from hexdag_lab.judge.plain_files.running.tracing.hooks import AnyFunction
from hexdag_lab.judge.plain_files.running.tracing.models import SAVES, ScoredModel, SeenModels


class SaveFollower(CodeFollower):
    """Follows the cells below the score, of which only the fits and the saves matter."""

    def __init__(self, models: SeenModels, open_file: AnyFunction) -> None:
        super().__init__()
        self.index = 0
        self._models = models
        self._open_file = open_file

    def library_handler(self, module: str, name: str) -> AnyFunction | None:
        """Return the method for a library's function; None if it needs none."""
        if name == "open":
            return self._open_file
        return self._on_save if name in SAVES else None

    def on_fit(self, call: OwnerCall) -> Any:
        """Note a fit."""
        return self._models.fitting(call, call.run)

    def on_own_function(self, call: OwnerCall) -> Any:
        """Note what a user-defined function saves."""
        return self._models.calling_user_function(call, self.index, call.run)

    def _on_save(self, call: OwnerCall) -> Any:
        self._models.note_save(call, self.index)
        return call.run()


def describe_saves(models: SeenModels, scored: ScoredModel | None) -> list[ModelSave] | None:
    """Return the saves of a run; None if no model is behind its score."""
    if scored is None:
        return None
    same = models.saves_of(scored.state)
    saves = []
    for save in models.saves:
        difference = None if save in same else save.state.difference_from(scored.state)
        saves.append(ModelSave(save.state.name, save.file_name, difference))
    return saves
