"""Answers a page that asks for the file of a large table."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.views.model.messages import TableFileRequest, ToPage
from hexdag_lab.views.model.table_files import table_file

from .updates import PageClosed
from .user_session import done

_log = logging.getLogger(__name__)


def send_table(request: TableFileRequest, open_view: Callable[[], RunView], send: Callable[[ToPage], None]) -> None:
    """Send the file, or why there is none. It has a thread of its own, because a large table takes seconds."""

    def answer() -> None:
        message = done(request["n"], "")
        try:
            message["answer"] = table_file(open_view(), request["address"])
        except HexdagError as error:
            message["text"] = str(error)
        except Exception as error:  # a button waits for the answer
            _log.exception("a table could not be saved")
            message["text"] = f"The file could not be written ({type(error).__name__}). The server's log says why."
        with suppress(PageClosed):
            send(message)

    threading.Thread(target=answer, name="hexdag-table", daemon=True).start()
