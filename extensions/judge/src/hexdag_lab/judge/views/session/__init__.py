"""The server's side of the open screens of a file."""
