"""What the lab takes from a try as the function of an answer."""

import pytest

from hexdag_lab.core.dag.code.proposed_text.answer_function import function_in, python_names, reads_any

#: Each line of a try that ends in "#-" is left out, and all others stay as they are.
TRIES = {
    "helpers and constants": """
import math
import json #-
RATE = 2  # euros
UNUSED = 3 #-
# Doubles a number.
def double(x):
    return x * RATE
def unused(): #-
    return json #-
def answer(sales):
    # the whole table
    return math.floor(double(sales))
print(answer(sales)) #-
""",
    "a helper below the function": "def answer(sales):\n    return half(sales)\ndef half(x):\n    return x / 2\n",
    "an import that may fail": """
try:
    from scipy import stats
except ImportError:
    stats = None
def answer(sales):
    return stats
""",
    "changes in place": """
NAMES = {}
NAMES["n"] = "north"
NAMES.update(s="south")
for letter in "ew":
    NAMES[letter] = letter
print(NAMES) #-
def answer(sales):
    return NAMES
""",
    "a name defined twice": """
K = 1 #-
def answer(sales): #-
    return 1 #-
K = 2
def answer(sales):
    return K
""",
    "an input that is bound again": "sales = sales.dropna() #-\ndef answer(sales):\n    return len(sales)\n",
    "the result under the function's name": "def answer(sales):\n    return 1\nanswer = answer(sales) #-\n",
    "a library's function that sounds like a change": """
import numpy as np
ordered = np.sort(sales.units) #-
print(np.append(sales.units, 1)) #-
def answer(sales):
    return np.sum(sales.units)
""",
    "settings of libraries": """
import numpy as np
import matplotlib.pyplot as plt
np.random.seed(0)
plt.rcParams["font.size"] = 8
plt.rcParams.update({"axes.grid": True})
plt.plot(sales.units) #-
def answer(sales):
    return plt.plot(np.random.rand(3))
""",
    "two modules of a package": "import os.path\nimport os.errno\ndef answer(sales):\n    return os\n",
    "imports without a name": "from __future__ import annotations\nfrom math import *\ndef answer(sales):\n    pi\n",
    "annotations, defaults and queries": """
import pandas as pd
TOP = 3
LIMIT = 5
def answer(sales: pd.DataFrame, top=TOP):
    return sales.query("units > @LIMIT")
""",
}


@pytest.mark.parametrize("code", TRIES.values(), ids=TRIES)
def test_the_function_has_what_it_uses_and_nothing_else(code):
    expected = [line for line in code.splitlines() if line and not line.endswith("#-")]
    assert [line for line in function_in(code, "answer").splitlines() if line] == expected


def test_a_statement_that_shares_its_line_comes_alone():
    code = "K = 2; print(sales)\ndef answer(sales):\n    return K\n"
    assert function_in(code, "answer") == "K = 2\n\n\ndef answer(sales):\n    return K\n"


@pytest.mark.parametrize("code", ["print(1)", "def other(): pass", "def answer(:", "if x:\n    def answer(): pass"])
def test_other_tries_have_no_function(code):
    assert function_in(code, "answer") is None


@pytest.mark.parametrize(
    ("body", "is_read"),
    [
        ("return len(sales)", True),
        ("sales = sales.dropna(); return len(sales)", True),
        ("return [sales[name] for name in 'ab']", True),
        ("return (lambda: sales)()", True),
        ("return 42", False),
        ("sales = [1, 2]; return sum(sales)", False),
        ("return top", False),
    ],
)
def test_a_function_that_has_only_copied_numbers_reads_no_input(body, is_read):
    assert reads_any(f"def answer(sales, top=3):\n    {body}\n", "answer", ["sales"]) is is_read


def test_each_name_gets_an_identifier_of_its_own():
    identifiers = {"a b": "a_b_", "a-b": "a_b__", "a_b": "a_b", "2024": "input_2024", "class": "class_", "öl": "öl"}
    assert python_names(identifiers) == identifiers
