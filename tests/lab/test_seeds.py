"""With a seed, each node, item, case and rerun draws its own numbers, and a second run repeats them."""

import os
import random
from concurrent.futures import ThreadPoolExecutor
from random import getrandbits

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.support.random_seed import seed_of
from tests.runtime.kit import until


@pytest.fixture(autouse=True)
def _unseeded():
    random.seed()
    np.random.set_bit_generator(np.random.MT19937())
    yield
    random.seed()
    np.random.set_bit_generator(np.random.MT19937())


def seeded_drawer(seed):
    """Set the seeds, and return a function that draws in every way."""
    random.seed(seed)
    np.random.seed(seed)
    normal = np.random.default_rng(seed).normal
    config = {"dice": random.Random(seed), "legacy": np.random.RandomState(seed)}

    def draw(row=None):
        with ThreadPoolExecutor(1) as threads:
            of_numpy = threads.submit(np.random.rand).result()
        of_library = np.random.mtrand._rand.rand()  # as scikit-learn does
        return [
            random.random(),
            getrandbits(50),
            of_numpy,
            of_library,
            normal(),
            *(one.random() for one in config.values()),
        ]

    return draw


def numbers_of(lab, seed):
    draw = seeded_drawer(seed)
    dag = hx.Dag.of(hx.NodeSpec("train", draw), hx.NodeSpec("test", draw), hx.NodeSpec("items", draw, each="row"))
    run = lab.start(dag, inputs={"row": [0] * 8})
    results = dict(run.wait(60))
    run.rerun("train").wait(60)
    return [results["train"], results["test"], *results["items"], run.wait(60)["train"]]


def assert_own_and_repeatable(lab):
    first, again, other = (numbers_of(lab, seed) for seed in (1, 1, 2))
    assert first == again
    assert [len(set(of_one_way)) for of_one_way in zip(*first, *other, strict=True)] == [22] * 7


def test_nodes_items_and_reruns_have_their_own_numbers_and_leave_the_process_as_it_was(lab):
    functions = random.choice, np.random.rand, np.random.mtrand._rand
    assert_own_and_repeatable(lab)
    until(lambda: (random.choice, np.random.rand, np.random.mtrand._rand) == functions)


@pytest.mark.slow
def test_a_worker_draws_the_same_numbers_as_the_inline_pool(lab):
    with hx.Lab(workers=1, store="memory://") as dask_lab:
        assert_own_and_repeatable(dask_lab)
        assert numbers_of(dask_lab, 1) == numbers_of(lab, 1)


def test_the_same_graph_gets_a_new_seed_and_without_one_its_draws_are_fresh(lab):
    dag = hx.Dag.of(hx.NodeSpec("draw", lambda: getrandbits(60)))
    numbers = []
    for seed in (None, None, 1, 2, None, 1):
        random.seed(seed)
        numbers.append(lab.start(dag).wait(60)["draw"])
    assert (len(set(numbers)), numbers[2]) == (5, numbers[5])


def test_cases_and_retries_have_their_own_numbers(lab):
    def flaky(ticket):
        if random.random() < 0.5:
            raise ValueError("bad luck")
        return random.random()

    def handled(name):
        random.seed(1)
        desk = lab.queue(name, hx.Dag.of(hx.NodeSpec("solve", flaky, each="tickets", retries=30, backoff=0)))
        desk.add({f"T{number}": 0 for number in range(8)})
        return desk.wait(60)["solve"]

    first = handled("first")
    assert (len(set(first.values())), first) == (8, handled("second"))


def test_a_replayed_action_does_not_pass_its_numbers_on_to_the_next(lab):
    @hx.tool
    def issue(number):
        return random.random()

    def work():
        return [issue(1), random.random(), hx.context().notes() and issue(2)]

    random.seed(1)
    run = lab.start(hx.Dag.of(work))
    before = run.wait(60)["work"]
    run.steer("work", "One more").wait(60)
    after = run.wait(60)["work"]
    assert (after[:2], len(set(after))) == (before[:2], 3)


def test_a_seed_inside_a_node_gives_its_usual_numbers(lab):
    def draw(seed):
        random.seed(seed)
        np.random.seed(seed)
        return [random.random(), np.random.rand()]

    seeded_drawer(9)
    run = lab.start(hx.Dag.of(hx.NodeSpec("draw", draw, each="seeds")), inputs={"seeds": [1, 2]})
    assert run.wait(60)["draw"] == [[random.Random(one).random(), np.random.RandomState(one).rand()] for one in (1, 2)]


@pytest.mark.parametrize("seed", [0, 42, 2**70, "a text", 0.5])
def test_a_seed_is_recognised_after_many_draws(seed):
    generator = random.Random(seed)
    found = seed_of(generator)
    assert found not in ("", seed_of(random.Random(1)))
    generator.randbytes(20_000)
    assert seed_of(generator) == found


def test_a_seed_that_was_found_outlasts_the_limit_of_one_search(monkeypatch):
    monkeypatch.setattr("hexdag_lab.support.random_seed.MAX_TWISTS", 5)
    generator = random.Random(1)
    found = seed_of(generator)
    for _ in range(10):
        generator.randbytes(5000)
        assert seed_of(generator) == found != ""


@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")
def test_the_children_of_a_node_do_not_all_draw_alike(lab):
    def in_child():
        reader, writer = os.pipe()
        if not (child := os.fork()):
            os.write(writer, random.randbytes(8))
            os._exit(0)
        os.waitpid(child, 0)
        os.close(writer)
        with os.fdopen(reader, "rb") as pipe:
            return pipe.read(8)

    random.seed(1)
    run = lab.start(hx.Dag.of(hx.NodeSpec("draw", lambda: {in_child(), in_child()})))
    assert len(run.wait(60)["draw"]) == 2


@pytest.mark.slow
def test_a_generator_in_a_module_that_nodes_import_is_split_too(tmp_path, monkeypatch):
    def draw():
        import own_dice

        return own_dice.dice.random()

    (tmp_path / "own_dice.py").write_text("import random\ndice = random.Random(1)")
    monkeypatch.syspath_prepend(tmp_path)
    with hx.Lab(workers=1, store="memory://") as dask_lab:
        numbers = [dask_lab.start(hx.Dag.of(hx.NodeSpec(name, draw))).wait(60)[name] for name in ("a", "b", "a")]
    assert numbers[2] == numbers[0] != numbers[1]
