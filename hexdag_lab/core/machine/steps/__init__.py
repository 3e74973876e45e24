"""The record of steps: what a scope that starts again gets back, and what it may do. Start with `replay_rules`."""
