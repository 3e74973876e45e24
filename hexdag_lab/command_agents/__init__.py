"""Programs that the lab starts as agents of a study: `hx.CommandAgent`."""
