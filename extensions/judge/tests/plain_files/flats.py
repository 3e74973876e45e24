"""A table of flats."""

import numpy as np
import pandas as pd


def flats(rows, seed):
    random = np.random.default_rng(seed)
    table = pd.DataFrame({"area": random.integers(25, 160, rows), "age": random.integers(1, 90, rows)})
    table["income"] = random.lognormal(10.8, 0.4, rows).round()
    table["floor"] = random.choice([0, 1, 2, 3, 4, 5, np.nan], rows)
    table["heating"] = random.choice(["coal", "gas", "oil"], rows)
    return table.assign(rent=9 * table.area - table.age + random.normal(0, 50, rows))
