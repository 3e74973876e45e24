"""The screens of a file as plain data."""
