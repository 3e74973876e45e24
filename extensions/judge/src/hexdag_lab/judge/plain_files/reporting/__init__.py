"""The report of a check, and the words from which its text, its Markdown and its screens are made.

Begin with `report.py`, which has the class that `hx.check` returns. Its words are in `report_text.py`.
"""
