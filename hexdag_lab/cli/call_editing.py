"""How a person in a terminal gives a call new arguments: as NAME=VALUE, or in their editor."""

from __future__ import annotations

import json
import os
import shlex
import subprocess
import tempfile
from collections.abc import Iterable
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.machine.proposals.call_ballots import why_not_editable
from hexdag_lab.core.proposals.corrections import why_unfit
from hexdag_lab.lab.proposal import ProposalHandle

from .parser import pair


def assignments(words: Iterable[str], what: str) -> dict[str, str]:
    return dict(pair(word, what) for word in words)


def edit_argument(proposal: ProposalHandle, name: str, voter: str) -> str:
    """Open an argument in the user's editor, and return its new text."""
    state = proposal.run_state
    record = state.proposals[proposal.id]
    # Nobody should rewrite a long draft only to hear that they may not.
    if record.terminal:
        raise Refused(f"{record.id} is {record.state}: {record.why}", rule="decided", fix="see hexdag-lab inbox")
    if refused := why_not_editable(state, record, voter):
        raise refused
    assert record.call is not None
    value = json.loads(record.call.arguments).get(name)
    if refused := why_unfit(record.call, json.dumps({name: value}, ensure_ascii=False)):
        raise refused
    old = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, indent=2)
    new = _run_editor(old)
    if new == old or not new.strip():  # as in git, this is the way out of the editor
        text = f"{name} is unchanged or empty, so no vote was cast"
        raise Refused(text, rule="unedited", fix="to approve the call as it is, leave out --edit")
    return new


def _run_editor(text: str) -> str:
    editor = os.environ.get("VISUAL") or os.environ.get("EDITOR") or "vi"
    fix = "set EDITOR, or use --set NAME=VALUE"
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "argument.txt"
        path.write_bytes(f"{text}\n".encode())  # editors end a file with a line break
        try:
            subprocess.run([*shlex.split(editor), path], check=True)
        except OSError, subprocess.CalledProcessError:
            raise Refused(f"the editor {editor} has failed, so no vote was cast", rule="editor", fix=fix) from None
        return path.read_bytes().decode().removesuffix("\n")
