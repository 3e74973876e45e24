"""What the demos run: a support desk, a research graph on recorded answers, and a notebook with reviewers.

Begin with `desk`, which is written as a user would write it. `cli.demo_desk` plays it at the terminal.
"""
