"""The screens of a file as text or static HTML."""
