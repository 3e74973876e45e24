"""Studies of an ordinary notebook or script: `hx.improve`.

A process of its own runs the file once, finds its split and its score, and pickles what the model's cells get, for each
fold and for the test rows (`preparation`). These become the inputs of a small run (`nodes`), whose one changeable node
has the cells' text. From there on it is a study like any other.
"""
