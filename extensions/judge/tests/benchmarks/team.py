"""How long is the `study` tool's answer after a team has worked on a notebook, and how long do its reviewers take?

    python -m extensions.judge.tests.benchmarks.team [EXPERIMENTS]

The bookings are few and made up: neither figure depends on the rows. Tokens are our own high estimate.
"""

from __future__ import annotations

import asyncio
import time
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.agents.assistants.tools import tools
from hexdag_lab.agents.assistants.tools.pages import size_of
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.machine.proposals.advice import with_reviews
from tests.benchmarks.page import command

ROWS = 200
COUNTS = """lead_time stays_in_weekend_nights stays_in_week_nights adults children babies is_repeated_guest
previous_cancellations previous_bookings_not_canceled booking_changes days_in_waiting_list required_car_parking_spaces
total_of_special_requests"""
CATEGORIES = """meal country market_segment distribution_channel reserved_room_type assigned_room_type agent company
customer_type"""
CELLS = """import numpy as np
import pandas as pd
from sklearn.ensemble import RandomForestRegressor
from sklearn.metrics import mean_absolute_error, r2_score
from sklearn.model_selection import train_test_split

df = pd.read_csv("bookings.csv", parse_dates=["arrival_date"])
print(df.shape)
df.head()

print(df["avg_price_per_room"].describe(percentiles=[0.01, 0.1, 0.5, 0.9, 0.99]).round(2).to_string())

df = df[df["adults"] > 0]
df = df[df["avg_price_per_room"] < 400]
df["children"] = df["children"].fillna(0)

df["month"] = df["arrival_date"].dt.month
df["nights"] = df["stays_in_weekend_nights"] + df["stays_in_week_nights"]
df["guests"] = df["adults"] + df["children"]
df["domestic"] = (df["country"] == "prt").astype(int)
# too many categories, and the date is no number
df = df.drop(columns=["arrival_date", "country", "agent", "company"])
df = pd.get_dummies(df, drop_first=True)

X = df.drop(columns="avg_price_per_room")
y = df["avg_price_per_room"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.25, random_state=42)

model = RandomForestRegressor(n_estimators=1, random_state=42)
model.fit(X_train, y_train)

pred = model.predict(X_test)
print("MAE", mean_absolute_error(y_test, pred))
print("R2", r2_score(y_test, pred))

print(pd.Series(model.feature_importances_, index=X.columns).nlargest(15))"""
MODEL_CELL = 7
NOTE = "Prices follow the season, so the day of the year helps more than the month; deeper trees gain little. "


def write_hotel(folder: Path) -> Path:
    import pandas as pd

    rng = np.random.default_rng(0)
    table = pd.DataFrame({name: rng.integers(1, 9, ROWS) for name in COUNTS.split()})
    for name in CATEGORIES.split():
        table[name] = rng.choice(["prt", "other"], ROWS)
    table["arrival_date"] = pd.date_range("2016", periods=ROWS)
    table["avg_price_per_room"] = 5 * (table.adults + table.children + table.lead_time) + rng.normal(size=ROWS)
    table.to_csv(folder / "bookings.csv", index=False)
    path = folder / "hotel.ipynb"
    path.write_text(notebook_text(CELLS.split("\n\n")))
    return path


def worked_study(lab: hx.Lab, folder: Path, experiments: int, *, streak: int = 1) -> hx.Study:
    """Return an open study with ten notes, from one sentence to nearly the longest that is allowed.

    `streak` experiments in a row have the same code, so that only the first one runs."""
    study = hx.improve(write_hotel(folder), lab=lab, agents=[hx.Agent("claude", "executor")], folds=1)
    model = study.cells[MODEL_CELL]
    for trees in range(2, experiments + 2):
        text = model.replace("n_estimators=1", f"n_estimators={trees - (trees - 2) % streak}") + f"  # {trees}"
        reason = f"Average {trees} trees, because a single one follows the noise"
        study.submit(cells={MODEL_CELL: text}, reason=reason, by="claude").wait(60)
    for number in range(10):
        study.note(f"{number}: {NOTE * max(1, number)}", by="claude")
    return study


def study_answer(lab: hx.Lab) -> dict[str, object]:
    return asyncio.run(tools.call(Toolbox(lab, "claude"), "study", {})).data


def review_seconds(study: hx.Study) -> float:
    """Time the one step that reviewers add. Between two whole studies, it would be lost in the noise."""
    proposal = study.propose()
    state = study.run.view.state
    start = time.perf_counter()
    reviewed = with_reviews(state, state.proposals[proposal.id], study.terms.reviewers)
    seconds = time.perf_counter() - start
    assert len(reviewed.advice) == 3
    return seconds


def table(experiments: int) -> str:
    with TemporaryDirectory() as folder, hx.Lab(pool="inline", store="memory://") as lab:
        study = worked_study(lab, Path(folder), experiments)
        tokens = size_of(study_answer(lab))
        seconds = review_seconds(study)
    return (
        "| what | measured | goal |\n| --- | --- | --- |\n"
        f"| the `study` tool, with {experiments} experiments and 10 notes | {tokens:,} tokens | under 2,500 |\n"
        f"| the three reviewers | {1000 * seconds:.0f} ms | under 1 s |"
    )


if __name__ == "__main__":
    command(None, __doc__, table, 30, what="experiments")
