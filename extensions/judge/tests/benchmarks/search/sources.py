"""Makes the csv file of a table from its public source. It runs in the rivals' environment, which can read R's files.

    python sources.py SOURCES NAME OUTPUT.csv

SOURCES has a checkout of each of these GitHub repositories. They name the authors and terms. We commit no data.

    folder            repository                   we used   licence    data from
    skrub-data-files  skrub-data/skrub-data-files  c2d705ca  see there
    modeldata         tidymodels/modeldata         5c22676a  MIT
    modeldatatoo      tidymodels/modeldatatoo      9bdbe3c0  MIT        New York City's Department of Buildings
    openintro         OpenIntroStat/openintro      be3dc62d  GPL-3      the FAA Wildlife Strike Database
    fivethirtyeight   fivethirtyeight/data         fcf572c4  CC BY 4.0  Marvel Wikia, and Twitter
    the-pudding       the-pudding/data             5fcfcb55  MIT        the essay "When Women Make Headlines"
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


def read_r(file: Path):
    """Return the table of an .rds file, or the tables of any other by their names."""
    import rdata

    read = rdata.read_rds if file.suffix == ".rds" else rdata.read_rda
    with warnings.catch_warnings(action="ignore"):  # about R's classes, which become plain tables
        return read(file)


def salaries(sources: Path) -> pd.DataFrame:
    return read_skrub(sources, "employee_salaries")


def reviews(sources: Path) -> pd.DataFrame:
    parts = read_r(sources / "modeldata/data/small_fine_foods.RData")
    table = pd.concat([parts["training_data"], parts["testing_data"]]).drop_duplicates("review")
    table["great"] = (table.pop("score") == "great").astype(int)
    return table


def lending(sources: Path) -> pd.DataFrame:
    table = read_r(sources / "modeldata/data/lending_club.rda")["lending_club"]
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


def bird_strikes(sources: Path) -> pd.DataFrame:
    table = read_r(sources / "openintro/data/birds.rda")["birds"].dropna(subset="effect")
    table["disrupted"] = (table.pop("effect") != "None").astype(int)
    return table.drop(columns="remarks")  # they often say what became of the flight


def comics(sources: Path) -> pd.DataFrame:
    table = pd.read_csv(sources / "fivethirtyeight/comic-characters/marvel-wikia-data.csv").dropna(subset="ALIGN")
    table["villain"] = (table.pop("ALIGN") == "Bad Characters").astype(int)
    return table


def headlines(sources: Path) -> pd.DataFrame:
    table = pd.read_csv(sources / "the-pudding/women-in-headlines/headlines_reduced_bubble.csv")
    table = table.rename(columns={"headline_no_site": "headline"}).drop_duplicates("headline")
    # The site tells the country, and the number and order of the rows may do so.
    return table[["headline", "time", "bias", "country"]].sample(frac=1, random_state=0)


def tweets(sources: Path) -> pd.DataFrame:
    files = [sources / f"fivethirtyeight/twitter-ratio/{user}.csv" for user in ("BarackObama", "realDonaldTrump")]
    table = pd.concat(pd.read_csv(file, encoding="latin-1") for file in files).drop_duplicates("text")
    table["text"] = table["text"].str.replace("\r", " ")  # alone, it would end a row of the csv file
    table["log_retweets"] = np.log(table["retweets"])
    return table[["created_at", "user", "text", "log_retweets"]]  # replies and favourites tell the label


def elevators(sources: Path) -> pd.DataFrame:
    table = read_r(sources / "modeldatatoo/pkgdown/assets/pins-board/elevators/20230426T215431Z-8e16a/elevators.rds")
    table = table[table["speed_fpm"] > 0].copy()
    for column in ("lastper_insp_date", "approval_date"):
        table[column] = pd.to_datetime(table[column], unit="D")  # R counts days
    table["log_speed"] = np.log(table.pop("speed_fpm"))
    return table


READERS = (
    salaries,
    reviews,
    lending,
    toxicity,
    midwest_survey,
    open_payments,
    videogame_sales,
    movielens,
    bird_strikes,
    comics,
    headlines,
    tweets,
    elevators,
)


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
