"""The history of a notebook or script: its versions, their scores and diffs, and the way back to one."""
