"""Agents plan, repair, revise and answer people, in turns."""
