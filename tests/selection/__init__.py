"""Which tests run when. Each test is in one of four tiers (tiers.py), and `.ci/run` runs them in turn:

    make test          a short list of files that covers the main way, and the README's programs
    make test-always   every other test that is not slow, the releases' stores, the simulation and the tutorials
    make test-drawn    a tenth of the other slow tests, by lot
    make test-changed  the rest, by the diff. CI runs only its new and changed tests

Not all slow tests fit into a run of CI, so a green run does not show that each of them passes. `make test-all` does.
But a test that has failed in CI runs again until it is mended. The lot depends only on the base and the test's name,
so neither further commits nor the machine's speed change it, and a changed test stays changed. Only the last tier has a
time limit. What that leaves out is counted by folder, and listed in build/left-out.txt.

The judge's tests are never quick. They are in the other tiers if the judge, or a file that it imports, has changed
since the base (judge.py). `make test-all` always runs them.

On a branch, the base is where it has left the default branch of `origin`. On that branch itself, it is the newest
release in tests/released, because many commits may have arrived together (changes.py).

By hand, `make test-changed` fills its time in this order (priority.py):

1. New and changed tests. A test also changes with the cases, helpers and fixtures in its file. With them run the
   manual's changed programs.
2. Tests of changed code: those that import it, and those in its folder of tests.
3. Tests of the modules that import changed code.
4. Tests of files that have only moved, or changed in their imports, comments or docstrings.
5. The others.

Within a group, the base shuffles the tests, and those near a large change tend to come earlier. CI stops after the
first group, because each further commit would push tests of the later ones out of its time.
"""
