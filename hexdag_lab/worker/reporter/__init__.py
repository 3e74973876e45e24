"""Reports the steps and the items of an attempt to the lab, and hands out its replies. Start with `attempt_calls`."""
