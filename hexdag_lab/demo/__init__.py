"""What the demo brings to an ordinary study: a notebook, and three reviewers."""
