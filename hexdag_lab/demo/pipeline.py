"""Read handwritten digits. To run it: hexdag-lab run pipeline.py"""

import numpy as np
from sklearn.datasets import load_digits
from sklearn.linear_model import LogisticRegression

import hexdag_lab as hx

TRAIN, VALID, TEST = slice(0, 500), slice(500, 1000), slice(1000, None)


@hx.node
def scans():
    return load_digits(return_X_y=True)


@hx.node
def digits(scans, seed: int = 0):
    images, labels = scans
    order = np.random.default_rng(seed).permutation(len(labels))
    return {"images": images[order], "labels": labels[order]}


@hx.node
def images(digits):
    return digits["images"].reshape(-1, 8, 8) / 16


# Each set of labels is a node of its own, so that a study can keep its agents away from two of them.
@hx.node
def train_labels(digits):
    return digits["labels"][TRAIN]


@hx.node
def valid_labels(digits):
    return digits["labels"][VALID]


@hx.node
def test_labels(digits):
    return digits["labels"][TEST]


@hx.node
def examples(images, train_labels):
    return images[TRAIN], train_labels


@hx.node
def predict(examples, images, C: float = 1.0):
    x, y = examples
    model = LogisticRegression(max_iter=1000)
    model.fit(x.reshape(-1, 64), y, sample_weight=C)  # a larger C regularises less
    return model.predict(images.reshape(-1, 64))


def percent_error(labels, predictions):
    return 100 * np.mean(labels != predictions)


# With hx.score, a study can tell an improvement from luck.
@hx.node
def valid_error(predict, valid_labels):
    return hx.score(percent_error, valid_labels, predict[VALID])


@hx.node
def test_error(predict, test_labels):
    return hx.score(percent_error, test_labels, predict[TEST])


dag = hx.Dag.of(
    scans, digits, images, train_labels, valid_labels, test_labels, examples, predict, valid_error, test_error
)
