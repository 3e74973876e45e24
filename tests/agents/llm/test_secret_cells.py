"""A secret is found anywhere in a table, since a task gets all of it."""

import pytest

from hexdag_lab.serialization.data_values import CHUNK, has_secret_cells

LOGIN = "postgresql://ada:made-up-9x7@db.example/shop"
TABLES = {
    "frame": ("pandas", lambda pd, cells: pd.DataFrame({"note": cells, "count": 1})),
    "last column": ("pandas", lambda pd, cells: pd.DataFrame({**dict.fromkeys(range(40), 1), "note": cells})),
    "categories": ("pandas", lambda pd, cells: pd.Series(cells, dtype="category")),
    "index": ("pandas", lambda pd, cells: pd.Index(cells)),
    "polars": ("polars", lambda pl, cells: pl.DataFrame({"note": cells})),
    "arrow": ("pyarrow", lambda pa, cells: pa.table({"note": cells})),
    "array": ("numpy", lambda np, cells: np.array([cells])),
}


@pytest.mark.parametrize(("library", "make_table"), TABLES.values(), ids=TABLES)
@pytest.mark.parametrize("last", [LOGIN, "I forgot my password: please help"], ids=["login", "prose"])
def test_a_login_in_the_last_cell_is_found_and_prose_is_none(library, make_table, last):
    table = make_table(pytest.importorskip(library), ["fine"] * CHUNK + [last])
    assert has_secret_cells(table) is (last == LOGIN)


def test_so_is_the_only_value_in_a_column_of_passwords():
    pd = pytest.importorskip("pandas")
    assert has_secret_cells(pd.DataFrame({"password": [None] * 50 + ["x7Kq92-made-up"]}))
