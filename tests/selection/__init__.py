"""Which tests run when. Each test is in one of three tiers (tiers.py), and `.ci/run` runs them in turn:

    make test          a short list of files that covers the main way
    make test-always   the stores and interfaces of all releases, the simulation, one browser test and the tutorials
    make test-changed  all other tests, slow ones too, for as long as there is time

The last tier does not fit into a run of CI, so a green run does not show that every test passes. `make test-all` does.
It goes by the diff, in this order (priority.py):

1. New and changed tests. A test also changes with the cases, helpers and fixtures in its file. With them run the
   manual's changed programs, those of the newest release, and five other programs in rotation.
2. Tests of changed code: those that import it, and those in its folder of tests.
3. Tests of the modules that import changed code.
4. Tests of files that have only moved, or changed in their imports, comments or docstrings.
5. The others.

Within a group, the commit's hash shuffles the tests, so they rotate from one commit to the next. Those near a large
change tend to come earlier. A test that has started always runs to its end, and every test file is loaded, so the time
limit hides no failure. What it leaves out is counted by folder, and listed in build/left-out.txt.

On a branch, the diff begins where it has left the default branch of `origin`. On that branch itself, it begins at the
newest release in tests/released, because many commits may have arrived together (changes.py).
"""
