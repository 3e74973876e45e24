"""A diff names every value that has changed, and moves nothing that nobody has touched."""

import dataclasses
import enum
import functools
from decimal import Decimal

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.text_diff import Differ
from hexdag_lab.core.dag.code.display.unmoved import in_new_order
from hexdag_lab.core.dag.code.source.capture import MODEL_CLIENT, source_of_node
from hexdag_lab.core.dag.code.source.definitions import Definition, SourceTable, sources_in


def desk(greeting, refund):
    @hx.node(each="tickets")
    def solve(ticket):
        return f"{greeting}, {refund(ticket)}"

    return hx.Dag.of(solve)


def changed_lines(old, new):
    differ = Differ(("v1", "v2"), lambda name, value: True)
    differ.graph(old, Changeset.between(old, new))
    lines = differ.result().text.splitlines()
    return [line for line in lines if line[0] in "+-" and line[1:].strip() and not line.startswith(("+++", "---"))]


def beside_greeting(old_tool, new_tool):
    lines = changed_lines(desk("Hi", old_tool), desk("Hello", new_tool))
    assert {'-greeting = "Hi"', '+greeting = "Hello"'} <= set(lines)
    return [line for line in lines if "greeting = " not in line]


def with_rule(rule):
    @hx.tool(approve=rule)
    def refund(amount):
        return "paid"

    return refund


def in_decorator(limit):
    @hx.tool(approve=lambda amount: amount > limit)
    def refund(amount):
        return "paid"

    return refund


def over(limit):
    return lambda amount: amount > limit


def is_above(amount, limit):
    return amount > limit


@dataclasses.dataclass
class Rule:
    limit: object

    def __call__(self, amount):
        return amount > self.limit

    def applies(self, amount):
        return amount > self.limit


def as_default(value):
    def refund(amount, limit=(value,)[0]):
        return "paid"

    return refund


def under_own_decorator(value):
    def capped(limit):
        def decorate(function):
            @functools.wraps(function)
            def wrapper(amount):
                return function(min(amount, limit))

            return wrapper

        return decorate

    @capped(value)
    def refund(amount):
        return "paid"

    return refund


def under_framework(limit):
    from langchain_core.tools import tool

    @tool
    @hx.tool(approve=lambda amount: amount > limit)
    def refund(amount: int):
        """Pay a refund."""

    return refund


HOLDERS = {
    "a closure in the decorator": (in_decorator, "limit"),
    "a rule from a factory": (lambda limit: with_rule(over(limit)), "limit"),
    "a partial": (lambda limit: with_rule(functools.partial(is_above, limit=limit)), "approve.limit"),
    "an object": (lambda limit: with_rule(Rule(limit)), "approve.limit"),
    "a method": (lambda limit: with_rule(Rule(limit).applies), "approve.self.limit"),
    "a default of the rule": (lambda value: with_rule(lambda amount, limit=value: amount > limit), "limit"),
    "a default of the function": (as_default, "limit"),
    "a framework's tool": pytest.param(under_framework, "limit", marks=pytest.mark.slow),
}


@pytest.mark.parametrize(("make", "name"), HOLDERS.values(), ids=HOLDERS)
def test_a_held_value_is_shown_on_both_sides_beside_another_edit(make, name):
    assert beside_greeting(make(50), make(5000)) == [f"-# In refund: {name} = 50", f"+# In refund: {name} = 5000"]
    assert beside_greeting(make(50), make(50)) == []


def test_an_argument_of_the_users_own_decorator_is_shown():
    assert beside_greeting(under_own_decorator(50), under_own_decorator(5000)) == ["-limit = 50", "+limit = 5000"]


class Tier(enum.Enum):
    LOW = 1
    HIGH = 2


@pytest.mark.parametrize(
    ("old", "new", "texts"),
    [
        (None, 50, ("None", "50")),
        (Decimal("49.90"), Decimal(5000), ('Decimal("49.90")', 'Decimal("5000")')),
        ({"eu": 50}, {"eu": 5000}, ('{"eu": 50}', '{"eu": 5000}')),
        (Tier.LOW, Tier.HIGH, ("Tier.LOW", "Tier.HIGH")),
    ],
)
def test_any_plain_value_is_written_out(old, new, texts):
    lines = beside_greeting(in_decorator(old), in_decorator(new))
    assert lines == [f"-# In refund: limit = {texts[0]}", f"+# In refund: limit = {texts[1]}"]


def test_an_approval_that_is_switched_off_by_a_variable_is_shown():
    lines = beside_greeting(with_rule(True), with_rule(False))
    assert lines == ["-# In refund: approve = True", "+# In refund: approve = False"]


def test_a_rule_that_is_passed_in_is_shown_by_its_code():
    lines = beside_greeting(with_rule(lambda amount: amount > 50), with_rule(lambda amount: amount > 5000))
    assert lines == [
        "-# In refund: approve = lambda amount: amount > 50",
        "+# In refund: approve = lambda amount: amount > 5000",
    ]


def test_an_attribute_of_a_class_is_shown():
    def with_class(limit):
        class Rules:
            LIMIT = limit

        return lambda amount: amount > Rules.LIMIT

    assert beside_greeting(with_class(50), with_class(5000)) == ["-# In Rules: LIMIT = 50", "+# In Rules: LIMIT = 5000"]


def test_a_value_in_the_edited_text_is_not_repeated():
    def old():
        @hx.tool(approve=over(50))
        def refund(amount):
            return "paid"

        return refund

    def new():
        @hx.tool(approve=over(5000))
        def refund(amount):
            return "paid"

        return refund

    assert beside_greeting(old(), new()) == ["-@hx.tool(approve=over(50))", "+@hx.tool(approve=over(5000))"]


def test_a_secret_is_named_but_neither_shown_nor_stored():
    def with_key(api_key):
        return with_rule(lambda amount: bool(api_key))

    old, new = with_key("sk-" + "a1" * 16), with_key("sk-" + "b2" * 16)
    assert beside_greeting(old, new) == ["+# Changed, with the same text: api_key."]
    assert "b2b2" not in repr(source_of_node(desk("Hi", new).nodes["solve"]))


def test_data_that_cannot_be_written_out_is_named():
    lines = beside_greeting(in_decorator(list(range(5000))), in_decorator(list(range(5001))))
    assert lines == ["+# Changed, with the same text: limit."]


def test_held_values_are_stored_with_the_source():
    source = source_of_node(desk("Hi", in_decorator(50)).nodes["solve"])
    table = SourceTable()
    table.index(source)
    assert ("refund", "limit", "50") in source.held
    assert sources_in(table.to_data()) == [source]


def test_against_a_source_of_an_earlier_release_the_new_value_is_shown():
    spec = desk("Hi", in_decorator(50)).nodes["solve"]
    stored = hx.Dag.of(spec.but(source=source_of_node(spec)._replace(held=())))
    assert changed_lines(stored, desk("Hi", in_decorator(5000))) == [
        "+# Changed, with the same text: limit.",
        "+# In refund: limit = 5000",
    ]


def first():
    return 1


def second():
    return 2


def test_a_helper_that_is_reached_earlier_does_not_move():
    def old():
        def check():
            return "ok"

        return lambda amount: (check(), first(), second())

    def new():
        def check():
            return second()

        return lambda amount: (check(), first(), second())

    assert beside_greeting(old(), new()) == ['-    return "ok"', "+    return second()"]


def client(*statements):
    text = "".join(f"\n# {line}" for statement in statements for line in statement.split("\n"))
    return {("", "agent"): Definition("", "agent", "data", f"agent = ...{text}", lacks=MODEL_CLIENT)}


MAIL, ASK = "@hx.tool\ndef mail():\n    pass", "def ask():\n    mail()"


def test_the_order_in_which_cells_have_defined_functions_moves_nothing():
    old = client(MAIL, ASK, "agent = Agent('old', tools=[ask])")
    new = client(ASK, "agent = Agent('new', tools=[ask])", MAIL)
    assert in_new_order(old, new) == client(ASK, "agent = Agent('old', tools=[ask])", MAIL)


def test_statements_whose_order_matters_are_shown_as_moved():
    old = client("agent = Agent()", "agent.reset()", "agent.add(1)")
    new = client("agent = Agent()", "agent.add(1)", "agent.reset()")
    assert in_new_order(old, new) == old
