"""The rows behind an `hx.score`. A score has only marks and hashes, so their texts are found in other results."""
