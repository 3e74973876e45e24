"""`hexdag-lab improve --help` with the options for files."""


def test_the_help_of_improve_starts_with_the_file_and_fits_two_screens(shell):
    shell.environment["COLUMNS"] = "80"
    lines = shell("improve", "--help").splitlines()
    assert [line.split()[0] for line in lines if line.startswith("  ")][:3] == ["FILE|RUN", "--check", "--yes"]
    assert len(lines) < 2 * 25
    assert max(map(len, lines)) <= 80
