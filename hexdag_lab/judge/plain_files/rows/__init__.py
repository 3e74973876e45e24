"""The values of a program that we have to understand: tables, labels, metrics, and how rows depend on each other."""
