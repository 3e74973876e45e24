"""Files that score the answers of a language model: their recorded calls, their rows, and their grader.

Such a file runs once as it is. Then it runs on its recorded answers, which costs nothing, and each value is traced.

Begin with `reading.py`, which finds the score and its rows in such a replay. `tracer.py` notes the values.
"""
