"""Runs the items of a map, a node with `each=`, inside its one attempt. `attempt` is the place to start."""
