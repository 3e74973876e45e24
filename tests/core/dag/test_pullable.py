"""Which texts can stand in the owner's file."""

import pytest

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.source.definitions import Definition
from hexdag_lab.core.dag.source.pullable import check_pullable
from hexdag_lab.core.dag.source.statements import statement_of

HERS = {
    "np": Definition("pipe", "np", "import", "import numpy as np"),
    "round": Definition("pipe", "round", "import", "from numpy import round"),
}
FIT = "def fit():\n    return 1\n"


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("from math import *", "import the names"),
        ("try:\n    from math import *\nexcept ImportError:\n    pass", "import the names"),
        ("from numpy import abs", "hide Python's abs"),
        ("for id in range(3): pass", "hide Python's id"),
        ("N = 1\nN = N + 1", "binds N twice"),
        ("import math as m\nimport cmath as m", "binds m twice"),
        ("def fit():\n    return 2", "binds fit twice"),
        ("fit.cached = True", "uses fit outside of a function"),
        ("np.random.seed(0)", r"np.random.seed\(…\) would act once .* move it into fit"),
        ("from sklearn import set_config\nset_config(assume_finite=True)", "set_config"),
        ("import math\nmath.pi = 3", "setting math.pi"),
    ],
)
def test_a_text_that_would_mean_something_else_in_a_file_is_refused(text, said):
    with pytest.raises(SchemaError, match=said):
        check_pullable("fit", FIT + text, "fit", HERS, {"fit"})


@pytest.mark.parametrize(
    "text",
    [
        "from numpy import round",
        "from IPython.display import display",
        "import os\nimport os.path\nimport os",
        "RNG = np.random.default_rng(0)",
        "import warnings\nwarnings.filterwarnings('ignore')",
        "IDS = [id for id in range(3)]",
        "T = {}\nfor n in range(2): T[n] = n\nfor n in range(2): T[-n] = n",
        "def helper(max):\n    np.random.seed(max)",
        "if __name__ == '__main__':\n    max = fit()",
    ],
)
def test_ordinary_text_is_accepted(text):
    assert check_pullable("fit", FIT + text, "fit", HERS, {"fit"}) is None


@pytest.mark.parametrize(
    ("text", "binds", "changes", "needs"),
    [
        ("with open(a) as b: c = d", "b c", "", "open a d"),
        ("a += b", "a", "", "a b"),
        ("a.b[c].update(d)", "", "a", "a c d"),
        ("def a(b=c): d[0] = e", "a", "", "c"),
        ("import a.b, c as d", "a d", "", ""),
    ],
)
def test_a_statement_knows_what_it_does_to_names(text, binds, changes, needs):
    statement = statement_of(text)
    assert (statement.binds, statement.changes, statement.needs) == tuple(
        set(one.split()) for one in (binds, changes, needs)
    )
