"""Thoughts that a server has left in a model's text are split off, and a text that only mentions their tags is not."""

import pytest

from hexdag_lab.model_calls.thoughts import split_thoughts

THOUGHTS = [
    *(f"<{name}>Hm {{a}}.</{name}>" for name in ("think", "thinking", "thought", "reasoning", "seed:think")),
    "\n<think>\nHm {a}.\n</think>",
    "<think> Hm {a}. </think>",
    "[THINK]Hm {a}.[/THINK]",
    "◁think▷Hm {a}.◁/think▷",
    "Hm {a}.\n</think>",
    "Hm {a}.</think>",
    "Hm {a}. </think>",
    "Hm {a}.\n</thinking>",
]
ANSWERS = ["Dear Ann,\n\nthanks.", '{"reason": "it prints </think>"}', "```json\n{}\n```", "Close it with </think>."]


@pytest.mark.parametrize("gap", ["", "\n\n"])
@pytest.mark.parametrize("thoughts", THOUGHTS)
def test_each_form_of_thoughts_is_split_from_each_answer(thoughts, gap):
    assert [split_thoughts(thoughts + gap + answer) for answer in ANSWERS] == [("Hm {a}.", each) for each in ANSWERS]


@pytest.mark.parametrize(
    ("text", "answer"),
    [
        ("<think>Hm, and then", ""),
        ("<think></think>Yes.", "Yes."),
        ("<think>Hm</think> yes", "yes"),
        ("<think> hm </think>\nYes.", "Yes."),
        ("<think> she is rude. </think> yes", "yes"),
        ("<thinking> she is rude\n</thinking> yes", "yes"),
        ("She is rude.</think> yes", "yes"),
        ("She asks for a file.</think>.env", ".env"),
        ("<think>Hm.</think>\n<reasoning>Hm.</reasoning>\nYes.", "Yes."),
        ("Yes.\n<think>Hm.</think>", "Yes."),
        ("Yes.<think>Hm</think> and no.", "Yes. and no."),
        ("<think>She asks what </think> means.\n</think>\nYes.", "Yes."),
        ("She asks about <think> and `</think>`.\n</think>\nYes.", "Yes."),
        ("```python\nx = {}\n```\n</think>\n```python\ny = 1\n```", "```python\ny = 1\n```"),
    ],
)
def test_thoughts_may_be_unfinished_repeated_late_or_about_their_own_tags(text, answer):
    assert split_thoughts(text).answer == answer


@pytest.mark.parametrize(
    "text",
    [
        "  No tag at all.\n",
        "Models think between <think> and </think>, and then answer.",
        "Write <think>your notes</think> first.",
        "Write <think>Your notes.</think> first.",
        "The format is: <think>\nnotes\n</think>\nanswer",
        "The template ends with </think>",
        "Remove `<think>…</think>`\nand a lone `</think>`",
        'Split at "</think>" (or at </thinking>).',
        "<think> and </think> are tags.",
        "<think> is a tag.",
        "<think>...</think> holds the thoughts.",
        "</think> ends them.",
        "An example:\n```\n<think>\nHm.\n</think>\n```\nThat is all.",
        '<review>\n<reasoning id="1">\nIt is sound.\n</reasoning>\n<thought>Fine</thought>\n</review>',
        '{"text": "Hm.\\n</think>\\nYes."}',
    ],
)
def test_a_text_that_only_mentions_a_tag_stays_whole(text):
    assert split_thoughts(text) == ("", text)
