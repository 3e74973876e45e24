import pytest

import hexdag_lab as hx
from tests.model_calls.billing import MODELS, Model


@pytest.fixture
def model():
    with Model() as server:
        yield server


@pytest.fixture
def lab(pool, tmp_path):
    with hx.Lab(pool=pool, store="memory://", blobs=tmp_path / "blobs", owner="dana", models=MODELS) as made:
        yield made


@pytest.fixture
def inline_lab():
    with hx.Lab(pool="inline", store="memory://", owner="dana", models=MODELS) as made:
        yield made
