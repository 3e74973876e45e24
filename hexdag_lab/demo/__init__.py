"""What the demo brings to an ordinary study: a notebook with its data, and three reviewers."""
