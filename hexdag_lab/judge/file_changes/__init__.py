"""The changes of a notebook or script: its history, and the tidying after an agent's edit. A graph needs neither."""
