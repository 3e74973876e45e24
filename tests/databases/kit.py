"""A small shop, and questions about it."""

import pytest

import hexdag_lab as hx
from tests.agents.llm.computing.kit import COMPUTES, add_analyst, python

SHOP = """
create table customers (id integer primary key, name text);
create table purchases (id integer primary key, customer integer references customers (id), amount integer);
insert into customers values (1, 'Ada');
insert into purchases values (1, 1, 1), (2, 1, 2);
"""
MORE = "insert into purchases values (3, 1, 40)"
SUM = "int(shop.query('select sum(amount) as total from purchases').total[0])"
TOTAL = f"%%ask total(shop)\nCompute <{SUM}>"
ANSWER = f"def answer(shop):\n    return {SUM}\n"
PATIENCE = 120  #: seconds


def computes(test):
    for mark in (*COMPUTES, pytest.mark.slow):
        test = mark(test)
    return test


def ask(lab, serve, shop, *tries, **options):
    """Start a task whose analyst makes some tries, and then sums the purchases. Return the run and the model."""
    model = add_analyst(lab, serve, *map(python, tries), python(ANSWER), "That is the total.")
    task = hx.task("analyst", "What is the total?", name="answer", **options)
    return lab.start(hx.Dag.of(task), inputs={"shop": shop}), model


def attempts_at(statements):
    """Return a try that runs each statement, and prints those that have not failed."""
    return f"""
passed = []
for sql in {statements!r}:
    try:
        shop.query(sql)
        passed.append(sql)
    except Exception:
        pass
print("These have", "passed:", passed)"""


def engine_for(url, **options):
    import sqlalchemy

    return sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool, **options)
