"""The source of nodes as text: captured from live functions, compared, and written as a module."""
