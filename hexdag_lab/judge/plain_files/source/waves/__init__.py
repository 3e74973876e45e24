"""The cells as a graph. It is read from the code alone, so an old version has it too, and no verdict depends on it."""
