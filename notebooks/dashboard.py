"""The dashboard for `panel serve notebooks/dashboard.py --warm`: the same pages as `hexdag-lab serve`.

It watches the lab of the store in HEXDAG_STORE (default: the one in this directory), also while the notebook that leads
it is busy. It prints an address that signs the lab's owner in: at once with `--warm`, else when the first page is
opened. Without that or a login, a page shows nothing.

With `panel serve --basic-auth users.json`, whoever logs in votes under the login's name. With OAuth, where anybody may
log in, only those see the lab whom HEXDAG_LOGINS names: "marie@example.org=marie lea@example.org=lea".
"""

import os
from contextlib import suppress

import panel as pn

import hexdag_lab as hx
from hexdag_lab.views.web import access, dashboard

NO_STORE = "HEXDAG_STORE names no store. Set it to a URL such as sqlite:////path/to/.hexdag/lab.db, and start again."


def lab_and_tokens() -> tuple[hx.Lab, dict[str, str]]:
    return hx.Lab(store=os.environ.get("HEXDAG_STORE", "sqlite:///.hexdag/lab.db"), leader=False), {}


def serve(lab: hx.Lab, tokens: dict[str, str]) -> None:
    starters: list[str] = []
    with suppress(hx.StoreUnavailable):  # the page says so, and continues when the store answers
        starters = [run.by for run in lab.runs()]
    address = dashboard.address_of(__file__)
    for owner in access.owners(lab.owner.id, starters):
        if address and owner not in tokens.values():  # the first run may start after the server
            (token,) = dashboard.tokens_for(owner)
            tokens[token] = owner
            print(f"to vote as {owner}, open {address}?token={token}", flush=True)

    logins = access.logins_of(os.environ.get("HEXDAG_LOGINS", "").split())
    dashboard.session(lab, tokens, logins).servable(title=dashboard.TITLE)


try:
    lab, tokens = pn.state.as_cached("hexdag-lab", lab_and_tokens)
except ValueError as error:  # Panel would leave the page blank. Visitors do not get the error, which names the store
    print(f"HEXDAG_STORE: {error}", flush=True)
    dashboard.RefusedPane(NO_STORE).servable(title=dashboard.TITLE)
else:
    serve(lab, tokens)
