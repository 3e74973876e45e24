"""The report of a check, and the words from which its text, its Markdown and its screens are made."""
