"""Commands for signatures and audits: `audit`, `key`."""

from __future__ import annotations

import argparse
from pathlib import Path

from hexdag_lab.cli.parser import Commands, must_exist, screen
from hexdag_lab.runtime.journal.agent_keys import public_half
from hexdag_lab.runtime.journal.hmac_key import make_secret, secret_of


def add(commands: Commands) -> None:
    """Add them to the parser."""
    key = commands.add("key", _key, "print the public key of an agent's private key")
    key.add_argument("file", help="the file with the private key; created if it does not exist")
    audit = commands.add("audit", _audit, "check that a run's journal is unchanged, and list who approved what", "run")
    audit.add_argument("--head", default=None, metavar="FILE", help="compare it with a previously saved head")
    audit.add_argument("--save", default=None, metavar="FILE", help="save the head, to keep somewhere else")
    audit.add_argument(
        "--blobs", default=None, metavar="URL", help="where the blobs are; default: the location recorded in the store"
    )
    audit.add_argument("--json", action="store_true", help="print the whole report as JSON")


def _key(options: argparse.Namespace) -> None:

    path = Path(options.file)
    if not path.exists():
        make_secret(path, "the key")
    print(public_half(secret_of(path, "the key")))


def _audit(options: argparse.Namespace) -> int:
    from hexdag_lab.lab.admin.storage_admin import audit, save_head
    from hexdag_lab.views.render.audit import as_json, as_text

    must_exist(options.store)
    report = audit(options.store, options.run, options.head, options.blobs)
    if options.json:
        print(as_json(report))
    else:
        screen().print(as_text(report), soft_wrap=True)
    if options.save:
        save_head(report, options.save)
    return 1 if report.findings else 0
