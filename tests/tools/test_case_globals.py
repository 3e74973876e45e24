"""An equal action is not skipped in silence if its tool reads a global that now names another case."""

import pytest

import hexdag_lab as hx
from hexdag_lab.worker.steps.case_globals import read_case_globals
from hexdag_lab.worker.steps.fresh_values import FreshValues
from tests.tools.desk import ME, lines, note, request, result, start

SHOP = "class Shop:\n    def pay(self): return self.account\n    def choose(self, name): self.account = name\n"


@pytest.mark.parametrize(
    ("program", "names"),
    [
        ("CUSTOMER = 'ann'\ndef tool(): return CUSTOMER", ["CUSTOMER"]),
        ("order_id = 7\ndef helper(): return order_id\ndef tool(): return helper()", ["order_id"]),
        ("CONFIG = {'user': 1, 'to': 2}\ndef tool(body): body['user'] = CONFIG['user']", ["CONFIG.user"]),
        ("CUSTOMER = {'id': 17, 'balance': 5}\ndef tool(): return CUSTOMER", ["CUSTOMER.id"]),
        (f"{SHOP}shop = Shop()\nshop.choose('ann')\ndef tool(): return shop.pay()", ["shop.account"]),
        ("class Settings: TENANT = 'a'\ndef tool(): return Settings.TENANT", ["Settings.TENANT"]),
        ("import contextvars\nuser = contextvars.ContextVar('u')\nuser.set(1)\ndef tool(): user.get()", ["user"]),
        ("tool = (lambda customer: lambda: customer)('ann')", ["customer"]),
        ("import os\ndef tool(): return os.getenv('CUSTOMER'), os.environ['PATH']", ["environ.CUSTOMER"]),
        ("import argparse\nargs = argparse.Namespace(user=1, to=2)\ndef tool(): return args.user", ["args.user"]),
        ("BODY = {'customer': 1, 'amount': 2}\ndef tool(): return print(**BODY)", ["BODY.customer"]),
        ("RECIPIENTS = ['ann']\n_user = 1\ndef tool(): return RECIPIENTS, _user", ["RECIPIENTS", "_user"]),
        ("USER = 1\nclass Api:\n    @staticmethod\n    def pay(): return USER\ndef tool(): Api.pay()", ["USER"]),
        ("USER = 1\nclass Api:\n    def __init__(self): self.user = USER\ndef tool(): Api()", ["USER"]),
        ("class A:\n    def __init__(self): self.user = 1\napi = A()\ndef tool(): return api.user", ["api.user"]),
        ("import functools\nUSER = 1\ntool = functools.partial(lambda amount: USER, 5)", ["USER"]),
        ("name = user = 'left by a loop'\ndef tool(row): return row.name, row['user']", []),
        ("TIMEOUT = MAX_ITEMS = REQUEST_ID = 5\ndef tool(): return TIMEOUT, MAX_ITEMS, REQUEST_ID", []),
        ("STRIPE_KEY = MODEL_NAME = 'a'\ndef tool(): return STRIPE_KEY, MODEL_NAME", []),
        ("ORDERS = ['A-1']\ndef tool(order): ORDERS.append(order)", []),
        ("next_id = 1\ndef tool():\n    global next_id\n    next_id += 1", []),
        ("STATE = {'next_id': 1, 'order': 2}\ndef tool(): STATE['next_id'] += 1; STATE['order'] = 3", []),
        ("class Db:\n    def add(self): self.last_id += 1\ndb = Db()\ndb.last_id = 0\ndef tool(): db.add()", []),
    ],
)
def test_only_the_globals_that_name_the_case_count(program, names, monkeypatch):
    monkeypatch.setenv("CUSTOMER", "ann")
    variables = {"__name__": "__main__"}
    exec(program, variables)
    assert [name for name, _ in read_case_globals(variables["tool"], [], FreshValues())] == names


def program_for(customer):
    variables = {"__name__": "__main__", "hx": hx, "note": note, "CUSTOMER": customer}
    exec("@hx.tool\ndef refund(book): note(book, CUSTOMER)\ndef work(book): refund(book)", variables)
    return variables["work"]


@pytest.mark.parametrize(("answer", "paid"), [("run it again", ["ann", "bob"]), ("it was done", ["ann"])])
def test_a_new_customer_is_asked_about_once(any_lab, book, answer, paid):
    result(run := start(any_lab, program_for("ann"), book=book))
    run.reload(program_for("bob"), rerun=True)
    assert "another CUSTOMER" in request(any_lab).text
    request(any_lab).answer(ME, answer)
    result(run)
    run.rerun("work")
    result(run)
    assert (lines(book), len(run.questions)) == (paid, 1)
