"""Which actions of two passes belong together, and which differ only in prose."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from hexdag_lab.core.runs.action_diff import ActionCall, diff_actions


def call(tool="refund", **arguments):
    return ActionCall(tool, arguments, json.dumps([tool, arguments], sort_keys=True))


@pytest.mark.parametrize(
    ("old", "new", "change"),
    [
        ("The mug arrived broken", "It was broken on arrival.", "text"),
        ("We pay $40 for O-17.", "For O-17, you will get 40 dollars", "text"),
        ("You have 30 days left", "We have a 30-day rule", "text"),
        ("Please write to ann@shop.example.", "Ask us (ann@shop.example) about it", "text"),
        ("我们将退还您40元的货款", "您的40元货款会很快退回", "text"),
        ({"to": ["ann"], "body": "It is on its way"}, {"to": ["ann"], "body": "We have sent it"}, "text"),
        ({"to": ["ann"], "body": "It is on its way"}, {"to": ["bo"], "body": "We have sent it"}, "changed"),
        ("Ann Lee", "Bo Chan", "changed"),
        ("It arrived broken", "The mug arrived broken", "changed"),
        ("We will pay $40", "We will pay $900", "changed"),
        ("We will pay $40", "We will pay €40", "changed"),
        ("We will pay 1.50", "We will pay 50.1", "changed"),
        ("Your balance is $40", "Your balance is -$40", "changed"),
        ("This is about A-17", "This is about B-17", "changed"),
        ("It comes on 2027-01-02", "It comes on 2027-02-01", "changed"),
        ("Please write to ann@shop.example", "Please write to bo@shop.example", "changed"),
        ("Please pay at https://shop.example/a", "Please pay at https://shop.example/b", "changed"),
        ("Please pay at shop.example", "Please pay at other.example", "changed"),
        ("SELECT name FROM the_users", "DROP TABLE IF EXISTS the_users", "changed"),
        ("git push --force origin draft", "git push --force origin main", "changed"),
        ('{"to": "ann", "state": "open"}', '{"to": "bo", "state": "open"}', "changed"),
        (1, True, "changed"),
    ],
)
def test_only_prose_with_the_same_numbers_and_addresses_is_a_change_of_text(old, new, change):
    assert diff_actions([call(x=old)], [call(x=new)]) == [("refund", change, {"x": old}, {"x": new})]


def test_a_difference_that_is_masked_or_cut_off_is_not_taken_for_prose():
    old, new = call(x="It is on its way"), call(x="We have sent it")
    for other in (old._replace(digest="another secret"), new._replace(is_whole=False)):
        assert [found.change for found in diff_actions([old], [other])] == ["changed"]


def test_a_reworded_call_is_known_although_an_earlier_release_has_recorded_its_empty_self():
    old = ActionCall("mail", {"self": {}, "text": "We have refunded your order."}, "old")
    new = ActionCall("mail", {"text": "Your order has been refunded."}, "new")
    assert [each.change for each in diff_actions([old], [new])] == ["text"]
    assert [each.change for each in diff_actions([old._replace(arguments={"self": {"to": "eve"}})], [new])] == [
        "changed"
    ]


def test_a_call_is_paired_with_the_one_that_is_most_like_it():
    before = [call(order="A", amount=40), call(order="B", amount=90)]
    assert diff_actions(before, [call(order="B", amount=40)]) == [
        ("refund", "dropped", {"order": "A", "amount": 40}, None),
        ("refund", "changed", {"order": "B", "amount": 90}, {"order": "B", "amount": 40}),
    ]


calls = st.lists(st.builds(call, st.sampled_from("ab"), x=st.integers(0, 2), y=st.integers(0, 1)), max_size=6)


@given(calls, calls)
def test_the_changes_lead_from_one_pass_to_the_other(before, after):
    left = [each.digest for each in before]
    for tool, _, old, new in diff_actions(before, after):
        assert old != new
        if old is not None:
            left.remove(call(tool, **old).digest)
        if new is not None:
            left.append(call(tool, **new).digest)
    assert sorted(left) == sorted(each.digest for each in after)
