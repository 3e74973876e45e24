"""Finds the user's active labs on this machine. Each leader keeps a private file while it leads."""

from __future__ import annotations

import hashlib
import json
import os
from pathlib import Path
from typing import NamedTuple

from jupyter_core.paths import jupyter_runtime_dir

FOLDER = "hexdag-lab"  #: in Jupyter's runtime directory; leaders of labs use the same name


class LiveLab(NamedTuple):
    """The content of a leader's file.

    store      the store's URL; it may have a password, so the browser must not see it
    where      the same URL without a password;  directory  the folder of the lab's keys;  python  the lab's interpreter
    """

    store: str
    where: str
    owner: str
    pid: int
    python: str
    directory: str

    def __repr__(self) -> str:
        return f"<LiveLab {self.where} in {self.directory}>"

    @property
    def environment(self) -> dict[str, str]:
        """The environment for a command of this lab. It has the store, because everybody can read arguments."""
        return {**os.environ, "HEXDAG_STORE": self.store}

    @property
    def id(self) -> str:
        """An id that does not depend on the process that leads the lab."""
        return hashlib.sha256(f"{self.where}\n{self.directory}".encode()).hexdigest()[:12]

    @property
    def name(self) -> str:
        """A name for people: the folder of the notebook."""
        return Path(self.directory).name or self.where


def live_labs() -> list[LiveLab]:
    """The labs whose leaders are running, sorted by name. Files that other users can read or write are ignored."""
    found = {}
    for file in sorted(Path(jupyter_runtime_dir(), FOLDER).glob("*.json")):
        try:
            about = file.stat()
            if about.st_uid != os.getuid() or about.st_mode & 0o077:
                continue
            lab = LiveLab(**json.loads(file.read_text("utf-8")))
            os.kill(lab.pid, 0)
        except ProcessLookupError:
            file.unlink(missing_ok=True)  # its process was killed
        except OSError, ValueError, TypeError:
            continue  # deleted meanwhile, or from another version
        else:
            found[lab.id] = lab
    return sorted(found.values(), key=lambda lab: (lab.name, lab.id))
