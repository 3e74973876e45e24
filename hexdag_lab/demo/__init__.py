"""What the demos run: a support desk, a research graph on recorded answers, and a notebook with reviewers."""
