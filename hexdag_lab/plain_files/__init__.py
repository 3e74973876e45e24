"""Studies of an ordinary notebook or script: `hx.improve`.

One process runs the file once, and finds its split and its score (`planning`, `splitters`). Another finds where the
labels can be hidden (`preparing`). The results are the inputs of a small run (`graph`), whose one changeable node has
her text, and whose other nodes run her program on dealt rows (`replaying`).
"""
