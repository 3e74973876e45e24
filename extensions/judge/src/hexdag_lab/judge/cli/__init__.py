"""What the commands `check`, `history`, `improve FILE` and `demo notebook` do. Their flags are in `cli/commands`."""
