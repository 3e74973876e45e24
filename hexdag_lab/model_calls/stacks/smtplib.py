"""Hooks smtplib."""

from __future__ import annotations

from typing import Any

from hexdag_lab.model_calls.outgoing import MAIL, Outgoing, Watcher, when_watched

from .http_client import authority_of

_ACCEPTED = 250


def watch_smtplib(smtplib: Any) -> None:
    @when_watched(smtplib.SMTP, "data")
    def send(watcher: Watcher, real: Any, server: Any, msg: Any) -> Any:
        mail = Outgoing("smtplib", MAIL, f"smtp://{_address_of(server)}")
        watcher.admit(mail)
        code, text = real(server, msg)
        if code == _ACCEPTED:
            mail.status = code
            watcher.note(mail)
        return code, text


def _address_of(server: Any) -> str:
    """The server's host and port, by its socket: smtplib keeps no port, and a host only if its constructor got one."""
    try:
        peer, port = server.sock.getpeername()[:2]
    except AttributeError, OSError, ValueError:  # it is closed, or its socket is a file
        return "localhost"
    host = server._host.removesuffix(f":{port}")
    return authority_of(host or peer, port)
