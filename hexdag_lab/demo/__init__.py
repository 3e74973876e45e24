"""What the two demos run: a research graph with its agents and recorded answers, and a notebook with reviewers."""
