"""An honest notebook and one with a mistake, for `hx.check`."""

from extensions.judge.tests.plain_files.samples import LOAD, MODEL, SCALE, SPLIT

FEATURES = 'X, y = df[["a", "b", "c"]], df["label"]'
HONEST = [LOAD, FEATURES, SPLIT, SCALE, MODEL]
REFITTED = [cell.replace("scaler.transform(X_test)", "scaler.fit_transform(X_test)") for cell in HONEST]
