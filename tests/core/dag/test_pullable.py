"""Which texts can stand in the owner's file."""

import pytest

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.proposed_text.pullable import check_pullable
from hexdag_lab.core.dag.code.proposed_text.statements import statement_of
from hexdag_lab.core.dag.code.source.definitions import Definition

HERS = {
    "np": Definition("pipe", "np", "import", "import numpy as np"),
    "round": Definition("pipe", "round", "import", "from numpy import round"),
    "CFG": Definition("pipe", "CFG", "constant", "CFG = {'a': [1]}"),
    "register": Definition("pipe", "register", "function", "def register(f):\n    CFG['f'] = f"),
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
        ("_ = np.random.seed(0)", "np.random.seed"),
        ("def setup():\n    np.random.seed(0)\nsetup()", "np.random.seed"),
        ("import warnings\nwarnings.filterwarnings('error')", "filterwarnings"),
        ("import os\nos.environ['X'] = '1'", "setting os.environ"),
        ("import os\nX = os.environ.setdefault('X', '1')", "os.environ.setdefault"),
        ("import os\nenv = os.environ\nenv.update(X='1')", "env.update"),
        ("import decimal\ndecimal.getcontext().prec = 3", "prec would act once"),
        ("cfg = CFG\ncfg['a'] = 5", "would change the owner's CFG"),
        ("cols = CFG['a']\nmore = cols\nmore.append(2)", "would change the owner's CFG"),
        ("cfg = dict(CFG)\ncfg['a'].append(2)", "would change the owner's CFG"),
        ("A = CFG.pop('a')", "would change the owner's CFG"),
        ("@register\ndef more(): pass", "would change the owner's CFG"),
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
        "cfg = dict(CFG)\ncfg['a'] = 5",
        "cols = CFG['a'][:]\ncols.append(2)",
        "cfg = {**CFG}\ncfg.update(b=1)",
        "A = np.append(np.sort([2, 1]), 3)\nA[0] = np.pi",
        "import torch\nG = torch.Generator().manual_seed(0)",
        "from sklearn.linear_model import Ridge\nM = Ridge().set_params(alpha=2)\nM.tol = 1",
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
