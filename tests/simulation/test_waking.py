"""Seeds that have failed because something came back: a skipped node, or a run that had rested."""

from hexdag_lab.testing.world import World


def busy_world(seed):
    return World(seed, tools=True, maps=True, moves=2)


def test_a_run_that_came_to_rest_without_a_worker_gets_the_pools_offer_when_it_wakes():
    world = busy_world(96)
    assert world.run().state.resting
    events = [event for event in world.events if event.kind in ("PoolOffered", "RunWoken")]
    woken = [event.kind for event in events].index("RunWoken")
    assert (events[woken - 1].slots, events[woken + 1].slots) == (0, 1)


def test_no_node_stays_at_work_when_its_skipped_upstream_gets_another_chance():
    assert busy_world(115).run().state.resting
