"""The steps of a node or an item, read as one conversation in which each message stands once."""
