"""The first run of her file, and the choice of its score."""
