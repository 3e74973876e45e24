"""A new import stands where isort would put it."""

import ast

import pytest

from hexdag_lab.core.dag.code.source.import_block import import_blocks, spaced, with_import

LONG = "from sklearn.ensemble import ExtraTreesRegressor, HistGradientBoostingRegressor\n"
CASES = [
    ("import os\nimport sys\n", "import re", "import os\nimport re\nimport sys\n"),
    ("from os import sep\n", "import sys", "import sys\nfrom os import sep\n"),
    ("import numpy as np\n", "import math", "import math\n\nimport numpy as np\n"),
    ("import math", "import numpy", "import math\n\nimport numpy"),
    ("import math\r\n", "import os", "import math\r\nimport os\r\n"),
    (
        "import a\nfrom c import C\n\nimport hx\n",
        "from b import B",
        "import a\nfrom b import B\nfrom c import C\n\nimport hx\n",
    ),
    ("import numpy\n", "from mine import f", "import numpy\n\nfrom mine import f\n"),
    ("from mine import f\n", "import numpy", "import numpy\n\nfrom mine import f\n"),
    ("from a import Z, a  # hers\n", "from a import B2", "from a import B2, Z, a  # hers\n"),
    ("from a import Ab, b\n", "from a import ZZ", "from a import ZZ, Ab, b\n"),
    ("from a import f2, f10\n", "from a import f3", "from a import f2, f3, f10\n"),
    ("from a import b\n", "from a import c as d", "from a import b\nfrom a import c as d\n"),
    ("from a import b\nfrom a import d\n", "from a import c", "from a import b\nfrom a import c\nfrom a import d\n"),
    (
        "from a import (\n    b,  # why\n    d,\n)\n",
        "from a import c",
        "from a import (\n    b,  # why\n    c,\n    d,\n)\n",
    ),
    ("from a import A\nimport c\n", "import b", "from a import A\nimport b\nimport c\n"),
    ("import a\n\n# models\nimport c\n", "import b", "import a\nimport b\n\n# models\nimport c\n"),
    ("import os\n", "from __future__ import annotations", "from __future__ import annotations\n\nimport os\n"),
    (
        LONG,
        "from sklearn.ensemble import VotingRegressor",
        "from sklearn.ensemble import (\n    ExtraTreesRegressor,\n"
        "    HistGradientBoostingRegressor,\n    VotingRegressor,\n)\n",
    ),
]


@pytest.mark.parametrize(("old", "new", "wanted"), CASES)
def test_an_import_joins_its_section_in_order(old, new, wanted):
    [block] = import_blocks(ast.parse(old).body)
    assert with_import(old, block, new, lambda module: module == "mine") == wanted


@pytest.mark.parametrize(
    ("old", "wanted"),
    [
        ("import a\n\n\nX = 1\n", "import a\n\nX = 1\n"),
        ("import a\n# f\ndef f(): ...", "import a\n\n\n# f\ndef f(): ..."),
    ],
)
def test_two_blank_lines_follow_the_imports_before_a_function_and_else_one(old, wanted):
    assert spaced(old, ast.parse(old).body) == wanted
