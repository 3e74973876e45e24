"""A sandbox of an attempt takes a whole slot: the attempt's own, or a free one."""

from contextlib import ExitStack

from hexdag_lab.worker.process.slots import SlotClaim, Slots


def gives_up():
    """Return a `stops_waiting` that allows one try, and the list that has an item once the wait was in vain."""
    answers, in_vain = [False], []
    return lambda: answers.pop() if answers else in_vain.append(True) is None, in_vain


def sharing(slots, count):
    seats = [SlotClaim("analyst", is_async=True, run="run", slots=slots) for _ in range(count)]
    for seat in seats:
        slots.take(seat, lambda: False)
        seat.share()
    return seats


def has_room(stack, slots, seat):
    stops_waiting, in_vain = gives_up()
    stack.enter_context(slots.for_sandbox(seat, stops_waiting))
    return not in_vain


def test_attempts_that_share_the_only_slot_run_their_sandboxes_in_turn():
    slots = Slots(1)
    first, second = sharing(slots, 2)

    with ExitStack() as stack:
        assert [has_room(stack, slots, seat) for seat in (first, second)] == [True, False]
    with ExitStack() as stack:
        assert has_room(stack, slots, second)


def test_further_sandboxes_take_the_free_slots_and_other_nodes_wait_for_them():
    slots = Slots(2)
    seats = sharing(slots, 3)
    stops_waiting, in_vain = gives_up()

    with ExitStack() as stack:
        assert [has_room(stack, slots, seat) for seat in seats] == [True, True, False]
        slots.take(SlotClaim("fit", run="run"), stops_waiting)

    assert in_vain


def test_a_sandbox_takes_no_slot_in_which_another_node_runs():
    slots = Slots(2)
    seats = sharing(slots, 2)
    slots.take(SlotClaim("fit", run="run"), lambda: False)

    with ExitStack() as stack:
        assert [has_room(stack, slots, seat) for seat in seats] == [True, False]
