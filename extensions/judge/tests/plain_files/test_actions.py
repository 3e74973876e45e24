"""The check of a file runs no action."""

import pytest

import hexdag_lab as hx

FILE = """
from sklearn.datasets import load_iris
from sklearn.model_selection import train_test_split
from sklearn.naive_bayes import GaussianNB

import hexdag_lab as hx


@hx.tool({options})
def announce():
    raise SystemError("it has acted")


X, y = load_iris(return_X_y=True)
X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=announce())
print(GaussianNB().fit(X_train, y_train).score(X_test, y_test))
"""


@pytest.mark.slow
@pytest.mark.process
def test_the_check_of_a_file_needs_a_stand_in(lab, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    file = tmp_path / "flowers.py"
    file.write_text(FILE.format(options=""))
    with pytest.raises(hx.Refused, match=r"would call announce.*dry_run="):
        hx.check(file, lab=lab)
    file.write_text(FILE.format(options="dry_run=lambda: 0"))
    assert "it has acted" not in str(hx.check(file, lab=lab))
