"""The tables, each with its label, its metric and the ordinary script that a search begins with."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import pandas as pd
from sklearn.model_selection import train_test_split


@dataclass(frozen=True)
class Task:
    name: str
    label: str
    metric: str

    @property
    def script(self) -> Path:
        """It reads NAME.csv, and leaves `y_test` and `pred`."""
        return Path(__file__).with_name("scripts") / f"{self.name}.py"

    def csv(self, results: Path) -> Path:
        return results / "tables" / f"{self.name}.csv"

    def split(self, results: Path) -> list[pd.DataFrame]:
        """Return the training rows and the test rows of the script, with all columns."""
        return train_test_split(pd.read_csv(self.csv(results)), test_size=0.3, random_state=42)


#: The agents were developed on these, and the published figure includes them.
JOURNEYS = (
    Task("salaries", "current_annual_salary", "RMSE"),
    Task("reviews", "great", "AUC"),
    Task("lending", "bad", "AUC"),
)
#: These were held out once. Their results have guided the agents since, so they run only on request.
DEVELOPMENT = (
    Task("toxicity", "toxic", "AUC"),
    Task("midwest_survey", "Census_Region", "log loss"),
    Task("open_payments", "allowed", "AUC"),
    Task("videogame_sales", "log_sales", "RMSE"),
    Task("movielens", "rating", "RMSE"),
)
#: These and their scripts were fixed before any model ran on them. Who tunes the agents on them must choose others.
HELD_OUT = (
    Task("bird_strikes", "disrupted", "AUC"),
    Task("comics", "villain", "AUC"),
    Task("headlines", "country", "log loss"),
    Task("tweets", "log_retweets", "RMSE"),
    Task("elevators", "log_speed", "RMSE"),
)
TASKS = {task.name: task for task in (*JOURNEYS, *DEVELOPMENT, *HELD_OUT)}
DEFAULT_TABLES = tuple(task.name for task in (*JOURNEYS, *HELD_OUT))
