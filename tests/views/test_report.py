"""A report has the previews of a run, and stays small."""

from __future__ import annotations

import io
import json
import re

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.render.terminal import SafeConsole, card
from tests.lab.study.conftest import DAG, improved, slope


def frame(seed: int = 0):
    import pandas as pd

    return pd.DataFrame(np.random.default_rng(seed).random((20, 30))).assign(town="x").rename(index={0: f"row-{seed}"})


def photo(frame):
    from PIL import Image

    return Image.fromarray(np.random.default_rng(int(frame.iloc[0, 0] * 1e9)).integers(0, 255, (250, 300, 3), "uint8"))


def previews_in(text):
    return json.loads(re.search('id="data">(.*?)</script>', text)[1])["previews"]


def test_a_report_shows_results_but_not_hidden_ones(tmp_path):
    words = hx.NodeSpec("words", lambda: f"<b>{6 * 7}")
    secret = hx.NodeSpec("secret", lambda: "fish"[::-1], preview=False)
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(frame, words, secret))
        run.wait(30)
        text = run.report(tmp_path / "run.html").read_text("utf-8")
    shown = {preview["kind"]: preview for preview in previews_in(text)}
    assert shown["table"]["data"]["index"]["rows"][0] == ["row-0"]
    assert shown["text"]["text"] == "<b>42"
    assert "<b>42" not in text, "no text of a result is markup"
    assert "hsif" not in text


@pytest.mark.slow
def test_the_report_of_40_versions_with_a_photo_each_is_below_5_mb(tmp_path):
    others = [hx.NodeSpec(f"other_{number}", lambda: 1) for number in range(30)]
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(frame, photo, *others))
        run.wait(30)
        for seed in range(1, 40):
            run.set_params("frame", {"seed": seed}, reason="another seed " * 20).wait(30)
            run.wait(30)
        file = run.report(tmp_path / "run.html")
    text = file.read_text("utf-8")
    assert file.stat().st_size < 5_000_000
    assert sum(preview["kind"] == "image" for preview in previews_in(text)) == 40
    assert all(f'["row-{seed}"]' in text for seed in range(40))


@pytest.mark.slow
def test_a_report_and_a_terminal_show_every_moment_of_a_run_that_has_approved_a_study(tmp_path):
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(DAG)
        run.wait(30)
        study = improved(run)
        study.submit(**slope(3.0)).wait(30)
        study.propose().vote("dana", "approve")
        run.wait(30)
        page = run.report(tmp_path / "run.html").read_text("utf-8")
        for event in run.events():  # also between the proposal's end and its version
            state = run.at(event.seq).state
            cards = [decision(state, proposal, state.at) for proposal in state.proposals.values()]
            SafeConsole(io.StringIO()).print(
                *(card(state, proposal, state.at) for proposal in state.proposals.values())
            )
    assert f"{run.id}: SUCCEEDED, v2" in page
    assert "since the study was opened" not in json.dumps(cards)
