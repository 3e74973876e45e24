"""Making a queue, running its cell again, and adding cases."""
