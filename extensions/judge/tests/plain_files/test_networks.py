"""The scores of real torch and Keras files. `make test-training` installs these libraries."""

from importlib.util import find_spec

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.many_files import AMOUNTS, CLASSES, THREE_CLASSES, check_all, write_file

pytestmark = [pytest.mark.process, pytest.mark.slow]
needs_torch = pytest.mark.skipif(not find_spec("torch"), reason="run `make test-training`")
needs_keras = pytest.mark.skipif(not find_spec("keras"), reason="run `make test-training`")

SCALED = """from sklearn.preprocessing import StandardScaler
scaler = StandardScaler().fit(X_train)
X_train, X_test = scaler.transform(X_train), scaler.transform(X_test)
"""
TORCH = """import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.data import DataLoader, TensorDataset
torch.manual_seed(0)
def tensors(X, y):
    return torch.tensor(np.array(X), dtype=torch.float32), torch.tensor(np.array(y))
def loader(X, y, size=64, **options):
    return DataLoader(TensorDataset(*tensors(X, y)), size, **options)
model = nn.Sequential(nn.Linear(3, 16), nn.ReLU(), nn.Linear(16, 3))
optimizer, criterion = torch.optim.Adam(model.parameters(), 0.03), nn.CrossEntropyLoss()
train_loader, test_loader = loader(X_train, y_train, shuffle=True), loader(X_test, y_test)
Xt, yt = tensors(X_test, y_test)
def step(loss):
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
def train():
    model.train()
    for xb, yb in train_loader:
        step(criterion(model(xb), yb))
    model.eval()
"""
NETWORK = THREE_CLASSES + TORCH
TRAINED = f"{NETWORK}for epoch in range(3):\n    train()\n"
ONE_OUTPUT = TORCH.replace("16, 3", "16, 1").replace("np.array(y))", "np.array(y)).float()[:, None]")
REGRESSION = AMOUNTS + ONE_OUTPUT.replace("CrossEntropyLoss", "MSELoss") + "train()\n"
BINARY = CLASSES + ONE_OUTPUT.replace("CrossEntropyLoss", "BCEWithLogitsLoss") + "train()\n"
EACH = "correct = total = 0\nvalues = []\nfor xb, yb in test_loader:\n    out = model(xb)\n    "
COUNTED = f"{EACH}correct += (out.argmax(1) == yb).sum().item()\n    total += yb.size(0)\nscore = correct / total\n"
COLLECTED = f"""truth = []
{EACH}values += out.argmax(1).tolist()
    truth += yb.tolist()
score = accuracy_score(truth, values)
"""
PER_BATCH = f"{EACH}total += accuracy_score(yb, out.argmax(1)) * len(yb)\nscore = total / 150"
SHUFFLED = "test_loader = loader(X_test, y_test, shuffle=True)\n"
TEST = """def test(model, loader):
    loss = correct = 0
    with torch.no_grad():
        for data, target in loader:
            output = F.log_softmax(model(data), dim=1)
            loss += F.nll_loss(output, target, reduction='sum').item()
            pred = output.argmax(dim=1, keepdim=True)
            correct += pred.eq(target.view_as(pred)).sum().item()
    loss /= len(loader.dataset)
    return 100.0 * correct / len(loader.dataset)
"""
EPOCHS = f"{TEST}for epoch in range(5):\n    train()\n    score = test(model, test_loader)\n    print(score)\n"
FULL_BATCH = """Xf, yf = tensors(X_train, y_train)
for epoch in range(20):
    out = model(Xf)
    loss = F.cross_entropy(out, yf)
    with torch.no_grad():
        test_loss = criterion(model(Xt), yt)
    step(loss)
    print((out.argmax(1) == yf).float().mean())
score = (model(Xt).argmax(1) == yt).sum().item() / len(yt)
"""
WHILE_TRAINING = """for epoch in range(3):
    hits = seen = 0
    for xb, yb in train_loader:
        out = model.forward(xb)
        step(criterion(out, yb))
        hits += (out.argmax(1) == yb).sum().item()
        seen += len(yb)
        print(accuracy_score(yb, out.argmax(1)), hits / seen)
    score = hits / seen
"""
ACCURACIES = {
    "a counter": TRAINED + COUNTED,
    "torch.max, in percent": f"{TRAINED}{EACH}_, predicted = torch.max(out.data, 1)\n"
    "    correct += torch.sum(predicted == yb.data)\nscore = 100 * correct.double() / len(test_loader.dataset)",
    "a test after each epoch": NETWORK + EPOCHS,
    "collected": TRAINED + COLLECTED,
    "counted and shuffled": TRAINED + SHUFFLED + COUNTED,
    "collected and shuffled": TRAINED + SHUFFLED + COLLECTED,
    "a running accuracy": TRAINED + COUNTED.replace("\nscore", "\n    score"),
    "row by row": f"{TRAINED}{EACH}for guess, label in zip(out.argmax(1), yb):\n"
    "        if guess == label:\n            correct += 1\nscore = correct / 150",
    "a metric of each batch": TRAINED + SHUFFLED + PER_BATCH,
    "a last batch of one row": f"{TRAINED}test_loader = loader(X_test, y_test, 149)\n"
    f"{EACH}total += (out.argmax(1) == yb).float().mean().item() * len(yb)\nscore = total / 150",
    "a function of each batch": f"{TRAINED}def accuracy(out, labels):\n"
    "    return (out.argmax(1) == labels).sum().item() / len(labels)\n"
    f"{EACH}total += accuracy(out, yb) * len(yb)\nscore = total / 150",
    "slices": f"{TRAINED}total = 0\nfor i in range(0, 150, 100):\n    yb = yt[i : i + 100]\n"
    "    total += accuracy_score(yb, model(Xt[i : i + 100]).argmax(1)) * len(yb)\nscore = total / 150",
    "chunks": f"{TRAINED}test_loader = zip(Xt.split(64), yt.split(64))\n{PER_BATCH}",
    "two sets of one length": f"{TRAINED}for rows, labels in (tensors(X_train[:150], y_train[:150]), (Xt, yt)):\n"
    "    score = accuracy_score(labels, model(rows).argmax(1))",
    "scaled": TRAINED.replace(TORCH, SCALED + TORCH) + COUNTED,
    "one full batch": NETWORK + FULL_BATCH,
    "the training rows after it": f"{TRAINED}{TEST}score = test(model, test_loader)\nprint(test(model, train_loader))",
    "a training accuracy before it": NETWORK + WHILE_TRAINING + COUNTED,
    "a threshold": BINARY + COUNTED.replace("out.argmax(1)", "(torch.sigmoid(out) > 0.5).float()"),
}
SUMMED = f"{EACH}total += criterion(out, yb).item() * len(yb)\nscore = total / 150\n"


def summed(term):
    return f"{EACH}total += {term}.item()\nscore = total / 150"


OTHER_METRICS = {
    "a loss": ("log_loss", TRAINED + SUMMED),
    "a binary loss": ("log_loss", BINARY + SHUFFLED + SUMMED),
    "a summed loss": ("log_loss", TRAINED + summed("F.cross_entropy(out, yb, reduction='sum')")),
    "an error": ("mean_squared_error", REGRESSION + SHUFFLED + SUMMED),
    "its root": ("root_mean_squared_error", f"{REGRESSION}score = torch.sqrt(criterion(model(Xt), yt)).item()"),
    "summed errors": ("mean_absolute_error", REGRESSION + summed("(out - yb).abs().sum()")),
    "probabilities": (
        "roc_auc_score",
        f"{CLASSES}{TORCH.replace('16, 3', '16, 2')}train()\n{SHUFFLED}"
        + COLLECTED.replace("out.argmax(1)", "nn.Softmax(1)(out)[:, 1]").replace("accuracy_score", "roc_auc_score"),
    ),
}  # fmt: skip
ON_ALL_ROWS = TRAINED.replace("loader(X_train, y_train", "loader(X, y")
LEAKS = {
    "a leak, counted": ON_ALL_ROWS + COUNTED,
    "a leak, collected and shuffled": ON_ALL_ROWS + SHUFFLED + COLLECTED,
    "a leak in a loss": ON_ALL_ROWS + SUMMED,
    "a leak in a full batch": NETWORK + FULL_BATCH.replace("X_train, y_train", "X, y"),
    "a leak, tested after each epoch": NETWORK.replace("loader(X_train, y_train", "loader(X, y") + EPOCHS,
    "trained on the test rows": TRAINED.replace("loader(X_train, y_train", "loader(X_test, y_test") + COUNTED,
}
ONE_BATCH = "score = accuracy_score(yb, model(xb).argmax(1))\n"
NO_SCORES = {
    "the first batch": ("one batch", f"{TRAINED}xb, yb = next(iter(test_loader))\n{ONE_BATCH}"),
    "the last batch": ("one batch", f"{TRAINED}{EACH}pass\nscore = (out.argmax(1) == yb).sum().item() / len(yb)"),
    "a while loop": (
        "one batch",
        f"{TRAINED}i = 0\nwhile i < 150:\n    xb, yb = Xt[i : i + 64], yt[i : i + 64]\n    {ONE_BATCH}    i += 64",
    ),
    "only training": ("only in training mode", NETWORK + WHILE_TRAINING),
    "another loss": ("is no loss", f"{REGRESSION}criterion = nn.HuberLoss()\n{SUMMED}"),
}  # fmt: skip


@pytest.fixture(scope="module")
def of_torch(tmp_path_factory):
    others = {name: text for name, (_, text) in (OTHER_METRICS | NO_SCORES).items()}
    return check_all(tmp_path_factory.mktemp("torch"), ACCURACIES | LEAKS | others)


@needs_torch
@pytest.mark.parametrize("name", [*ACCURACIES, *OTHER_METRICS])
def test_a_torch_file_gets_the_score_of_all_test_rows(of_torch, name):
    of_torch[name].assert_is_honest("accuracy_score" if name in ACCURACIES else OTHER_METRICS[name][0])


@needs_torch
@pytest.mark.parametrize("name", LEAKS)
def test_a_torch_loop_hides_no_leak(of_torch, name):
    assert of_torch[name].having("failed") == ["held_out"]


@needs_torch
@pytest.mark.parametrize("name", NO_SCORES)
def test_what_is_no_score_of_the_test_rows_is_refused_with_its_reason(of_torch, name):
    of_torch[name].assert_has_no_score(NO_SCORES[name][0])


def keras_file(rows, outputs, compiled, evaluation, fit="X_train, y_train"):
    return f"""{rows}import os
os.environ.setdefault('KERAS_BACKEND', {"tensorflow" if find_spec("tensorflow") else "torch"!r})
import keras
keras.utils.set_random_seed(0)
model = keras.Sequential([keras.Input((3,)), keras.layers.Dense(16, 'relu'), keras.layers.Dense({outputs})])
model.compile(keras.optimizers.Adam(0.03), {compiled})
history = model.fit({fit}, epochs=2, batch_size=64, verbose=0)
{evaluation}
print(score)
"""


EVALUATE = "model.evaluate(X_test, y_test, verbose=0)"
LAST = f"score = {EVALUATE}[-1]"
SIGMOID = CLASSES, "1, 'sigmoid'", "'binary_crossentropy', metrics=['accuracy']"
ONE_HOT = f"{THREE_CLASSES}y_train, y_test = np.eye(3)[y_train], np.eye(3)[y_test]\n"
SOFTMAX = ONE_HOT, "3, 'softmax'"
VALIDATED = "X_train, y_train, validation_data=(X_test, y_test)"
DATA_SET = """class Rows(keras.utils.PyDataset):
    def __len__(self):
        return 3
    def __getitem__(self, i):
        return X_test.values[64 * i : 64 * i + 64], y_test.values[64 * i : 64 * i + 64]
score = model.evaluate(Rows(), verbose=0)[1]"""
KERAS = {
    "a list": ("accuracy_score", keras_file(*SIGMOID, f"{LAST}\nmodel.evaluate(X_train, y_train, verbose=0)")),
    "validation data": ("accuracy_score", keras_file(*SIGMOID, LAST, VALIDATED)),
    "a data set": ("accuracy_score", keras_file(*SIGMOID, DATA_SET)),
    "one value": ("mean_squared_error", keras_file(AMOUNTS + SCALED, "1", "'mse'", f"score = {EVALUATE}")),
    "an error": ("mean_absolute_error", keras_file(AMOUNTS, "1", "'huber', metrics=['mae']", LAST)),
    "a dict, and sparse labels": (
        "accuracy_score",
        keras_file(
            THREE_CLASSES, "3", "keras.losses.SparseCategoricalCrossentropy(from_logits=True), metrics=['accuracy']",
            "score = model.evaluate(x=X_test, y=y_test, verbose=0, return_dict=True)['accuracy']",
        ),
    ),
    "one-hot labels": ("accuracy_score", keras_file(*SOFTMAX, "'categorical_crossentropy', metrics=['acc']", LAST)),
    "their loss": ("log_loss", keras_file(*SOFTMAX, "'categorical_crossentropy'", f"score = {EVALUATE}")),
}  # fmt: skip


@pytest.fixture(scope="module")
def of_keras(tmp_path_factory):
    scripts = {name: text for name, (_, text) in KERAS.items()}
    scripts["all rows"] = keras_file(*SIGMOID, LAST, "X, y")
    scripts["another loss"] = keras_file(AMOUNTS, "1", "'huber'", f"score = {EVALUATE}")
    scripts["a history"] = keras_file(*SIGMOID, "score = history.history['val_accuracy'][-1]", VALIDATED)
    return check_all(tmp_path_factory.mktemp("keras"), scripts)


@needs_keras
@pytest.mark.parametrize("name", KERAS)
def test_evaluate_is_a_score(of_keras, name):
    of_keras[name].assert_is_honest(KERAS[name][0])


@needs_keras
def test_evaluate_hides_no_leak(of_keras):
    assert of_keras["all rows"].having("failed") == ["held_out"]


@needs_keras
def test_a_keras_file_without_a_known_score_is_told_why(of_keras):
    of_keras["another loss"].assert_has_no_score("returns no number")
    of_keras["a history"].assert_has_no_score("the history of `fit`")


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(NETWORK + SHUFFLED + EPOCHS, marks=needs_torch, id="torch"),
        pytest.param(keras_file(*SIGMOID, LAST), marks=needs_keras, id="Keras"),
    ],
)
def test_an_edit_of_a_network_gets_a_verdict(tmp_path, text):
    base = write_file(tmp_path, text.replace("0.03", "0.00003"), "old.py")
    with hx.Lab(pool="inline", store="memory://") as lab:
        report = hx.check(write_file(tmp_path, text), base=base, lab=lab)
        assert (report.evidence.verdict, report.keep) == ("better", True)
