"""People can read what they decide on, and no screen or export shows a secret."""

import csv
import json
from dataclasses import dataclass

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.serialization.preview import preview_of
from hexdag_lab.views.session.case_pages import CasePages
from hexdag_lab.views.session.item_pages import ItemPages
from hexdag_lab.worker.steps.arguments import text_of
from tests.tools.desk import result, start

SECRET = "Invented7pass9word"


def shown(arguments):
    return json.loads(text_of(arguments, [])[0])


@pytest.mark.parametrize(
    "command",
    [
        "curl -u app:PW shop.invalid",
        "curl -su 'app:PW' shop.invalid",
        "curl shop.invalid \\\n  --user=app:PW",
        "curl -H 'Authorization: Bearer PW' shop.invalid",
        "mysql -u app -pPW shop",
        "PGPASSWORD=PW psql shop",
        "sshpass -p PW ssh -p 22 shop.invalid",
        "deploy --password PW && rm -r build",
        'deploy --password "PW$(rm -r build)"',
        ["curl", "-u", "app:PW", "shop.invalid"],
        ["curl", "-H", "X-Api-Key: PW", "-m", 5, ""],
        ["mysql", "-pPW", "-e", "drop table orders"],
        ["deploy", "--token", "PW"],
        ["sh", "-c", "redis-cli -a PW flushall"],
        {"program": "curl", "args": ["-u", "app:PW"]},
        {"token": "PW", "key": "PW", "to_token": "PW", "headers": {"Authorization": "PW"}},
    ],
    ids=str,
)
def test_only_the_password_of_a_command_is_masked(command):
    def with_password(text):
        return {"command": json.loads(json.dumps(command).replace("PW", text))}

    assert shown(with_password(SECRET)) == with_password("<hidden>")


def test_a_password_may_look_like_words():
    given = {"argv": ["deploy", "--password", "it's a; horse", "now"], "password": "horse", "access_token": "horse"}
    assert list(shown(given).values()) == [["deploy", "--password", "<hidden>", "now"], "<hidden>", "<hidden>"]


@pytest.mark.parametrize(
    "arguments",
    [
        {"token": "USDC", "from_token": "stETH", "toToken": "1INCH", "token_address": "0x" + "a1" * 20},
        {"key": "2026/3f9a1c07be5d4e21", "order_key": "3f9a1c07be5d4e21", "page_token": "CiAKGjBpNDd2Nmp2"},
        {"command": "swap --token USDC", "argv": ["swap", "--token", "USDC"], "body": '{"to_token": "ETH"}'},
        {"command": "mkdir -p out && docker run -u 1000:1000 -p 80:80 shop", "url": "/swap?to_token=ETH"},
        {"text": "Please reset your password today.", "code": "connect(password=password)"},
    ],
    ids=str,
)
def test_ordinary_arguments_can_be_read(arguments):
    assert shown(arguments) == arguments


@dataclass
class Shop:
    name: str
    api_key: str


@pytest.mark.parametrize(
    ("item", "variable"),
    [
        ({"name": "north", "api_key": SECRET}, ""),
        ({"name": "north", "users": [{"password": SECRET}]}, ""),
        (Shop("north", SECRET), ""),
        (["curl", "-u", f"north:{SECRET}"], ""),
        ({"name": "north", "note": f"use {SECRET}"}, SECRET),
        (f"north {'.' * 103} {SECRET}", SECRET),  # a label ends within it
    ],
)
def test_no_view_of_an_item_has_its_secret(restartable, tmp_path, capsys, monkeypatch, item, variable):
    monkeypatch.setenv("SHOP_API_KEY", variable)

    def shops(given):
        return given

    @hx.node(each="shops")
    def work(shop, is_echo=True):
        return shop if is_echo else None

    def printed(*flags):
        assert not main(["items", run.id, "work", *flags, "--store", f"sqlite:///{tmp_path}/lab.db"])
        return capsys.readouterr().out

    def exported(*flags):
        path = tmp_path / f"{len(flags)}.csv"
        printed("--export", str(path), *flags)
        return path.read_text("utf-8")

    run = start(restartable.lab, shops, work, given=[item])
    assert result(run) == [item]
    assert run.items("work").results() == {0: item}
    views = [run.items("work"), run.result_preview("shops"), printed(), printed("--show", "0"), exported()]
    run = restartable.restart(run)  # a command in this process has taken its lab over
    run.set_params("work", {"is_echo": False})
    result(run)
    views += [str(run.compare(1, 2)), printed("--show", "0"), exported("--changed-since", "1")]
    for view in map(str, views):
        assert "north" in view
        assert SECRET[:6] not in view


HARMLESS = {
    "prior_authorization": "approved",
    "authorization": "Pending since 2024-03-01",
    "credentials": "MD, PhD",
    "has_password": "yes",
    "password": "not provided",
    "password_strength": "weak",
    "trade_secret": "mentioned in clause 4",
    "token": "unbelievable",
    "doc_key": "9f86d081884c7d659a2feaa0c55ad015",
}
SECRETS = {
    "db_password": "swordfish",
    "passphrase": "correct horse battery",
    "api_key": "abcdefgh",
    "client_secret": "opensesame",
    "secret": "swordfish",
    "refresh_token": "opensesame",
    "maps_key": "9f86d081884c7d659a2feaa0c55ad015",
    "slack_token": SECRET,
    "db_credentials": "ada:swordfish",
    "proxy_authorization": "Basic YWRhOnN3b3JkZmlzaA==",
    "sms_token": "483920175",
    "note": "sk-" + 4 * "made0up",
}


@pytest.mark.parametrize("is_queue", [False, True])
def test_a_csv_file_masks_by_the_look_of_a_value_unless_it_is_unmasked(restartable, tmp_path, capsys, is_queue):
    @hx.node(each="letters")
    def extract(letter):
        return HARMLESS | SECRETS

    def exported(*flags):
        path = tmp_path / f"{len(flags)}.csv"
        assert not main(["items", "r", "extract", "--export", str(path), *flags, "--store", store])
        (row,) = csv.DictReader(path.read_text("utf-8").splitlines())
        return {name.rpartition(".")[2]: text for name, text in row.items() if name.startswith("result.")}

    store = f"sqlite:///{tmp_path}/lab.db"
    if is_queue:
        run = restartable.lab.queue("r", hx.Dag.of(extract))
        run.add({"a": "a letter"})
    else:
        run = restartable.lab.start(hx.Dag.of(extract), inputs={"letters": ["a letter"]}, run_id="r")
    run.wait(60)
    pages, node = (CasePages(), "") if is_queue else (ItemPages(), "extract")
    download = pages.parts(run.view, node, {"node": node, "csv": 1})["items_csv"]
    assert ("MD, PhD" in download["text"], "swordfish" in download["text"]) == (True, False)
    assert download["remark"].endswith("hexdag-lab items r extract --export items.csv --unmasked")
    assert exported() == HARMLESS | dict.fromkeys(SECRETS, "<hidden>")
    assert "--unmasked" in capsys.readouterr().out
    assert exported("--unmasked") == HARMLESS | SECRETS
    assert main(["items", "r", "extract", "--unmasked", "--store", store]) == 2


def test_the_preview_of_a_table_masks_a_column_of_secrets():
    import pandas as pd

    frame = pd.DataFrame({"token": ["USDC"], "password": [SECRET]})
    assert preview_of(frame).data["rows"] == [["USDC", "<hidden>"]]
