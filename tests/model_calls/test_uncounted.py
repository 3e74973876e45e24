"""A paid request that the tap cannot read is never shown as free."""

import asyncio
from urllib.request import urlopen

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.model_calls.stacks.uncounted import paid_endpoint
from hexdag_lab.views.model.calls import money_line
from tests.tools.desk import chat, result, start
from tests.tools.providers import AWS_ENVIRONMENT, Provider


def with_urllib(url):
    urlopen(f"{url}/v1/chat/completions", b"{}").close()


def with_httpx(url):
    httpx.post(f"{url}/v1/images/generations", json={}, verify=False)


def with_aiohttp(url):
    import aiohttp

    async def send():
        async with aiohttp.ClientSession(url) as session, session.post("/v1/chat/completions", json={}):
            pass

    asyncio.run(send())


def with_boto3(url):
    import boto3

    boto3.Session().client("bedrock-runtime", endpoint_url=url).invoke_model(modelId="titan", body="{}")["body"].read()


@pytest.mark.parametrize("send", [with_urllib, with_httpx, with_aiohttp, with_boto3])
def test_the_bill_says_not_counted(send, monkeypatch):
    pytest.importorskip(send.__name__.removeprefix("with_"))
    for name, value in AWS_ENVIRONMENT.items():
        monkeypatch.setenv(name, value)

    def work(url):
        send(url)

    def counted(url, work):
        chat(url, "hello")
        urlopen(f"{url}/orders", b"{}").close()

    with Provider(lambda request: "hello") as provider, hx.Lab(pool="inline", store="memory://") as lab:
        with pytest.warns(UserWarning, match="at 127.0.0.1 are not counted"):
            result(run := start(lab, work, counted, budget=1, url=provider.url))
        assert str(run.nodes["work"].calls.totals) == "1 call · not counted"
        assert money_line(run.state) == "2 calls · $0.0035 + 1 not counted of $1.00"
        assert "$0.00" not in run.conversation("work").to_text() + repr(run.nodes["work"].calls)


@pytest.mark.parametrize(
    ("host", "path", "endpoint"),
    [
        ("api.cohere.com", "/v2/chat", "chat"),
        ("api.anthropic.com", "/v1/messages/batches", "batches"),
        ("us-central1-aiplatform.googleapis.com", "/v1/models/embedding:predict", "predict"),
        ("api.anthropic.com", "/v1/messages/count_tokens", ""),
        ("api.openai.com", "/v1/traces/ingest", ""),
        ("mail.example", "/v1/messages", ""),
    ],
)
def test_only_what_a_provider_bills_is_noted(host, path, endpoint):
    assert paid_endpoint(host, path) == endpoint
