"""A change that only picks other seeds is recognised, however the seeds are spelled."""

import re
from dataclasses import dataclass
from textwrap import indent

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.source.capture import source_of_node
from hexdag_lab.core.dag.code.source.definitions import NodeSource
from hexdag_lab.core.dag.node import DIGEST, REPLACED, SOURCE
from hexdag_lab.core.machine.studies.repeats import only_seeds
from hexdag_lab.worker.source import SourceText

SETTINGS = {"depth": 3, "seed": 0}


@dataclass
class Config:
    depth: int
    seed: int


def fit(params=None, written={"depth": 3, "seed": 0}, named=SETTINGS, state=0, depth=3):  # noqa: B006
    return dict(params=params, written=written, named=named, random_state=state, depth=depth)  # noqa: C408


def is_seed_change(old: hx.NodeSpec, new: hx.NodeSpec) -> bool:
    before = hx.Dag.of(old)
    return only_seeds(before, hx.Changeset.between(before, hx.Dag.of(new)))


def with_params(params: dict) -> hx.NodeSpec:
    spec = hx.NodeSpec("fit", fit, params=params)
    return spec.but(source=source_of_node(spec))


def with_body(body: str) -> hx.NodeSpec:
    text = body if body.startswith("def ") else "def fit():\n" + indent(body.replace("; ", "\n"), "    ")
    spec = hx.NodeSpec("fit", SourceText("fit", []), params={SOURCE: text, DIGEST: "", REPLACED: ""})
    return spec.but(source=NodeSource("__main__", "fit"))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ({"params": {"seed": 0, "depth": 3}}, {"params": {"seed": 1, "depth": 3}}),
        ({"params": {"depth": 3}}, {"params": {"model__random_state": 1, "depth": 3}}),
        ({"params": {"a": [{"b": {"random_seed": 0}}]}}, {"params": {"a": [{"b": {"random_seed": 1}}]}}),
        ({"params": {"bagging_seed": 0, "model.seed": 0}}, {"params": {"bagging_seed": 1, "model.seed": 1}}),
        ({"params": {"seeds": [1, 2]}}, {"params": {"seeds": [3, 4]}}),
        ({"params": Config(3, 0)}, {"params": Config(3, 1)}),
        ({}, {"params": {"seed": 1}}),
        ({}, {"written": {"depth": 3, "seed": 1}}),
        ({}, {"named": {"depth": 3, "seed": 1}}),
        ({}, {"state": 1}),
        ({}, {"state": 1, "depth": 3}),
    ],
)
def test_a_seed_counts_at_any_depth_of_the_parameters(old, new):
    assert is_seed_change(with_params(old), with_params(new))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ({"params": {"seed": 0, "depth": 3}}, {"params": {"seed": 1, "depth": 4}}),
        ({"params": {"seed_fraction": 0.1}}, {"params": {"seed_fraction": 0.2}}),
        ({"params": {"n_seeds": 1}}, {"params": {"n_seeds": 5}}),
        ({"params": {"seeds": [1, 2]}}, {"params": {"seeds": [1, 2, 3]}}),
        ({"params": {"seed": 0}}, {"params": {"seed": 1, "max_depth": None}}),
        ({"params": Config(3, 0)}, {"params": Config(4, 1)}),
        ({}, {"written": {"seed": 1}}),
        ({}, {"state": 1, "depth": None}),
    ],
)
def test_any_other_value_beside_a_seed_is_a_real_change(old, new):
    assert not is_seed_change(with_params(old), with_params(new))


@pytest.mark.parametrize(
    "body",
    [
        "return train({'depth': 3, 'seed': N})",
        "return train({'model': {'random_state': N}})",
        "return train(dict(depth=3, seed=N))",
        "return train(params.get('seed', N))",
        "seed: int = N; return train(seed)",
        "seed = 1000 + N; return train(seed)",
        "s = N; return Forest(random_state=s)",
        "return Generator(PCG64(N)).normal()",
        "return draw(jax.random.key(N))",
        "return draw(torch.Generator().manual_seed(N))",
        "return [train(seed) for seed in (N, 7)]",
        "seeds = [N, 7]; return train(seeds)",
        "def fit(params={'seed': N, 'depth': 3}):\n    return train(params)",
        "def fit(params=dict(seed=N, depth=DEPTH)):\n    return train(params)",
    ],
)
def test_another_number_for_a_seed_in_code_is_no_other_method(body):
    assert is_seed_change(*(with_body(re.sub(r"\bN\b", seed, body)) for seed in "01"))


@pytest.mark.parametrize(
    "body",
    [
        "params['seed'] = 1; return train(params)",
        "params['model']['random_state'] = 1; return train(params)",
        "params.seed = 1; return train(params)",
        "params.update(seed=1); return train(params)",
        "params.update({'random_seed': 1}); return train(params)",
        "params.setdefault('seed', 1); return train(params)",
        "params.set_params(model__random_state=1); return train(params)",
        "return train({**params, 'seed': 1})",
        "return train(dict(params, seed=1))",
        "return train(params | {'seed': 1})",
        "return train(params, **{'seed': 1})",
        "import torch; torch.manual_seed(1); torch.cuda.manual_seed_all(1); return train(params)",
        "np.random.seed(1); tf.random.set_seed(1); seed_everything(1); return train(params)",
        "os.environ['PYTHONHASHSEED'] = str(1); return train(params)",
    ],
)
def test_to_seed_unseeded_code_is_no_other_method(body):
    assert is_seed_change(with_body("return train(params)"), with_body(body))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("return train({'depth': 3, 'seed': 0})", "return train({'depth': 4, 'seed': 1})"),
        ("return train(dict(depth=3))", "return train(dict(depth=4, seed=1))"),
        ("return train(params)", "params.update(seed=1, depth=4); return train(params)"),
        ("return train(params)", "params['depth'] = 4; return train(params)"),
        ("return fit_with_seed(rows, 3)", "return fit_with_seed(rows[:9], 3)"),
        ("s = 3; return Forest(s, random_state=s)", "s = 4; return Forest(s, random_state=s)"),
        ("return [train(seed) for seed in (1,)]", "return [train(seed) for seed in (1, 2, 3)]"),
        ("def fit(depth=3):\n    return train(depth)", "def fit(depth=4):\n    return train(depth)"),
        ("import lightgbm as boost; return boost.train()", "import xgboost as boost; return boost.train()"),
        ("from ridge import Model; return Model()", "from lasso import Model; return Model()"),
    ],
)
def test_any_other_edit_beside_a_seed_is_a_real_change(old, new):
    assert not is_seed_change(with_body(old), with_body(new))


def forest(rows=None) -> dict:
    return {"rows": rows, "random_state": 3}


def test_the_owners_function_may_have_another_name_than_its_node():
    spec = hx.NodeSpec("fit", forest)
    reseeded = with_body('def fit(rows=None):\n    return {"rows": rows, "random_state": 0}')
    assert is_seed_change(spec.but(source=source_of_node(spec)), reseeded)
