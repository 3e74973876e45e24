import pickle
import random

import pytest

from hexdag_lab.core.base.persistent import packed
from hexdag_lab.core.base.persistent.packed import PackedMap


@pytest.fixture(autouse=True)
def small_pages(monkeypatch):
    monkeypatch.setattr(packed, "GENERATION", 5)
    monkeypatch.setattr(packed, "PAGE", 2)


@pytest.mark.parametrize("keys", [2, 12, 60])
def test_each_version_stays_equal_to_a_dict_with_the_same_edits(keys):
    draw = random.Random(keys)
    versions = [(PackedMap(), {})]
    for step in range(300):
        (ours, plain), key = versions[-1], str(draw.randrange(keys))
        if draw.random() < 0.2:
            versions.append((ours.delete(key), {other: plain[other] for other in plain if other != key}))
        else:
            versions.append((ours.set(key, (key, step)), {**plain, key: (key, step)}))
    for ours, plain in versions:
        assert [ours.get(str(key)) for key in range(keys)] == [plain.get(str(key)) for key in range(keys)]
        assert (len(ours), bool(ours), set(ours)) == (len(plain), bool(plain), set(plain))
        assert pickle.loads(pickle.dumps(ours)) == ours == plain


def test_only_the_latest_values_are_kept_as_objects():
    values = {str(number): ("call", number) for number in range(100)}
    ours = PackedMap()
    for key, value in values.items():
        ours = ours.set(key, value)
    assert [key for key, value in values.items() if ours[key] is value] == list(values)[-10:]
