"""The study of a file: its small graph, its experiments, and the way to it. Start at `driver.py`."""
