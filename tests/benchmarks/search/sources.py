"""Makes the csv file of a table from its public source. It runs in the rivals' environment, which can read R's files.

    python sources.py SOURCES NAME OUTPUT.csv

SOURCES has checkouts of https://github.com/skrub-data/skrub-data-files (we used c2d705ca) and of
https://github.com/tidymodels/modeldata (5c22676a). They name the authors and terms. We commit no data.
"""

from __future__ import annotations

import sys
import warnings
from pathlib import Path
from zipfile import ZipFile

import numpy as np
import pandas as pd

MAX_ROWS = 15_000


def read_skrub(sources: Path, name: str, member: str | None = None) -> pd.DataFrame:
    with ZipFile(sources / "skrub-data-files" / f"{name}.zip") as archive:
        return pd.read_csv(archive.open(f"{name}/{member or name}.csv"))


def read_modeldata(sources: Path, file: str) -> dict[str, pd.DataFrame]:
    import rdata

    with warnings.catch_warnings(action="ignore"):  # about R's classes, which become plain tables
        return rdata.read_rda(sources / "modeldata" / "data" / file)


def salaries(sources: Path) -> pd.DataFrame:
    return read_skrub(sources, "employee_salaries")


def reviews(sources: Path) -> pd.DataFrame:
    parts = read_modeldata(sources, "small_fine_foods.RData")
    table = pd.concat([parts["training_data"], parts["testing_data"]]).drop_duplicates("review")
    table["great"] = (table.pop("score") == "great").astype(int)
    return table


def lending(sources: Path) -> pd.DataFrame:
    table = read_modeldata(sources, "lending_club.rda")["lending_club"]
    table["bad"] = (table.pop("Class") == "bad").astype(int)
    return table


def toxicity(sources: Path) -> pd.DataFrame:
    table = read_skrub(sources, "toxicity").drop_duplicates("text")
    table["toxic"] = (table.pop("is_toxic") == "Toxic").astype(int)
    return table


def midwest_survey(sources: Path) -> pd.DataFrame:
    table = read_skrub(sources, "midwest_survey")
    return table.drop(columns="In_what_ZIP_code_is_your_home_located")  # the region follows from it


def open_payments(sources: Path) -> pd.DataFrame:
    table = read_skrub(sources, "open_payments")
    table.columns = ["manufacturer", "disputed", "device", "drug", "specialty", "status"]
    table["allowed"] = (table.pop("status") == "allowed").astype(int)
    return table


def videogame_sales(sources: Path) -> pd.DataFrame:
    table = read_skrub(sources, "videogame_sales")
    table["log_sales"] = np.log(table["Global_Sales"])
    # The regional sales and the rank tell the label. So does the order of the rows, which the sample undoes.
    return table[["Name", "Platform", "Year", "Genre", "Publisher", "log_sales"]]


def movielens(sources: Path) -> pd.DataFrame:
    ratings = read_skrub(sources, "movielens", "ratings")
    movies = read_skrub(sources, "movielens", "movies")
    return ratings.merge(movies, on="movieId")[["userId", "movieId", "title", "genres", "rating"]]


READERS = (salaries, reviews, lending, toxicity, midwest_survey, open_payments, videogame_sales, movielens)


def write_table(sources: Path, name: str, output: Path) -> None:
    readers = {reader.__name__: reader for reader in READERS}
    table = readers[name](sources)
    if len(table) > MAX_ROWS:
        table = table.sample(MAX_ROWS, random_state=0)
    partial = output.with_suffix(".partial")
    table.to_csv(partial, index=False)
    partial.replace(output)


if __name__ == "__main__":
    write_table(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3]))
