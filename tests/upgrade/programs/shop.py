"""A module of the user's that prepares itself once in each process."""

import calendar
import sqlite3

_is_ready = False
_db = None
_configured = set()


def price():
    global _is_ready, _db
    if not _is_ready:
        _db = sqlite3.connect(":memory:", check_same_thread=False)
        _is_ready = True
    return _db.execute("select 42").fetchone()[0]


def first_day():
    if "calendar" not in _configured:
        calendar.setfirstweekday(6)
        _configured.add("calendar")
    return calendar.firstweekday()
