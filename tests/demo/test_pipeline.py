"""The demo's own pipeline."""

from importlib.util import module_from_spec, spec_from_file_location

import numpy as np
import pytest

from hexdag_lab.demo.project import new_pipeline


@pytest.mark.slow
def test_the_baseline_regularises_without_the_argument_that_scikit_learn_1_10_deprecates(monkeypatch, tmp_path):
    from sklearn.linear_model import LogisticRegression

    monkeypatch.chdir(tmp_path)
    spec = spec_from_file_location("demo_pipeline", new_pipeline())
    pipeline = module_from_spec(spec)
    spec.loader.exec_module(pipeline)

    def without_c(**arguments):
        assert "C" not in arguments
        return LogisticRegression(**arguments)

    monkeypatch.setattr(pipeline, "LogisticRegression", without_c)
    digits = pipeline.digits(pipeline.scans())
    images = pipeline.images(digits)
    examples = pipeline.examples(images, pipeline.train_labels(digits))
    strong, weak = (np.mean(pipeline.predict(examples, images, C) != digits["labels"]) for C in (0.001, 1.0))
    assert weak < 0.06 < strong
