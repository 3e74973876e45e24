"""The files that results are made of: observing reads, and comparing the files later."""
