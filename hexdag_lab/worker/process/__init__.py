"""What the attempts in one worker process share: its threads, its event loop, its memory and its output.

Begin with `timeout`, which calls the user's function. `shared_loop` runs async nodes, and `withdrawal` stops an
attempt.
"""
