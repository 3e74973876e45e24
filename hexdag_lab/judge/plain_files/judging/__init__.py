"""Takes a file through its runs, checks and probes, to its findings and its verdict. Start at `first_stage.py`."""
