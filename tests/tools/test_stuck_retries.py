"""Retries that only replay a model's bad answer are followed by ones that ask the model and the person again."""

import pytest

import hexdag_lab as hx
from tests.tools.desk import ME, chat, error_of, lines, pay, result, start

ADVICE = "retries of node 'work' replayed"


def picky(good, then=lambda book, url: None, error=ValueError, **options):
    @hx.node(**{"retries": 2, "backoff": 0, **options})
    def work(book, url):
        if options.get("effects"):
            pay(book, 1)
        draft = chat(url, "Draft it")
        hx.context().question("Send it?", ["yes"])
        then(book, url)
        if draft != good:
            raise error(draft)
        return draft

    return work


def answer_all(run):
    """Return how many questions it took. Each has an id of its own."""
    ids = set()
    while inbox := run.wait_for_inbox(60):
        assert inbox[0].id not in ids
        ids.add(inbox[0].id)
        inbox[0].answer(ME, "yes")
    return len(ids)


@pytest.mark.parametrize("effects", [False, True])
@pytest.mark.parametrize("drafts", [2, 3])
def test_each_new_draft_gets_its_own_answer(lab, book, model, drafts, effects, recwarn):
    run = start(lab, picky(f"draft {drafts}", effects=effects), book=book, url=model.url)
    assert (answer_all(run), result(run)) == (drafts, f"draft {drafts}")
    assert any(ADVICE in str(warning.message) for warning in recwarn)
    assert len(lines(book)) == effects


@pytest.mark.parametrize(
    ("node", "questions"),
    [
        pytest.param(picky("none"), 3, id="one draft for each try"),
        pytest.param(picky("draft 2", error=ConnectionResetError), 1, id="the network"),
        pytest.param(picky("draft 2", lambda book, url: chat(url, "Polish it")), 1, id="a fresh call"),
    ],
)
def test_a_node_that_fails_all_the_same_is_warned(lab, book, model, node, questions, recwarn):
    run = start(lab, node, book=book, url=model.url)
    assert answer_all(run) == questions
    assert f"draft {questions}" in error_of(run)
    assert any(ADVICE in str(warning.message) for warning in recwarn)


@pytest.mark.parametrize(
    "node",
    [
        pytest.param(picky("draft 2", retries=0), id="no retries"),
        pytest.param(picky("draft 2", retry_on=OSError), id="a final error"),
        pytest.param(picky("draft 2", lambda book, url: pay(book, 2)), id="it has acted on the draft"),
    ],
)
def test_nobody_is_asked_again_in_vain(lab, book, model, node):
    run = start(lab, node, book=book, url=model.url)
    assert answer_all(run) == 1
    assert "draft 1" in error_of(run)


def test_on_error_stands_in_without_a_further_question(lab, book, model, recwarn):
    run = start(lab, picky("draft 2", on_error=lambda failure: "plain"), book=book, url=model.url)
    assert (answer_all(run), result(run)) == (1, "plain")
    assert any(ADVICE in str(warning.message) for warning in recwarn)
