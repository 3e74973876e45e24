"""The text of a node's code: captured from live functions, kept in the journal, and compared."""
