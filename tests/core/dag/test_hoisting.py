"""The imports with which an experiment's function begins move to the top of its text."""

import pytest

from hexdag_lab.core.dag.code.proposed_text.hoisting import with_imports_on_top
from hexdag_lab.core.dag.code.source.definitions import Definition

HERS = [
    Definition("pipe", "np", "import", "import numpy as np"),
    Definition("pipe", "time", "constant", "time = 3"),
    Definition("pipe", "fit", "function", "def fit():\n    import torch\n    return 1"),
]
KNOWN = {part.place: part for part in HERS}


def test_leading_imports_move_up_and_the_docstring_stays():
    text = 'def fit():\n    """Why."""\n    import numpy as np\n    from math import e\n\n    return np.sum(e)\n'
    wanted = 'import numpy as np\nfrom math import e\n\n\ndef fit():\n    """Why."""\n    return np.sum(e)\n'
    assert with_imports_on_top(text, KNOWN, ["fit"]) == wanted


@pytest.mark.parametrize(
    "body",
    [
        "import time",  # her constant
        "import torch",  # she imports it there herself
        "import pipe",  # her own module
        "from math import pow",
        "from math import e as fit",
        "import math  # slow",
        "import math; x = 1",
        "x = 1\n    import math",
        "from math import e\n    e = 2 * e",
    ],
)
def test_an_import_stays_if_moving_it_could_change_something(body):
    text = f"def fit():\n    {body}\n    return 1\n"
    assert with_imports_on_top(text, KNOWN, ["fit"]) == text
