"""What checks and comparisons have found: findings, evidence, the one rule for a verdict, and the history of a file."""
