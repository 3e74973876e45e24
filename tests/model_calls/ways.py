"""Ordinary ways to call a model, which know nothing of the lab. Each takes a URL, and returns the answer.

Nodes find this module in `sys.modules`. If they imported it, each run would digest and store all of its code.
"""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from importlib import import_module
from typing import Any, NamedTuple

from tests.model_calls.providers import ANSWER, VECTOR

KEY = "made-up-key-of-the-tests"
GPT, CLAUDE, GEMINI, LLAMA = "gpt-4o-mini", "claude-haiku-4-5", "gemini-2.5-flash", "llama3.2"
QUESTION = "Is it wet in Tromsø?"
ASKED = [{"role": "user", "content": QUESTION}]
SCHEMA = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}
CHAT_TOOL = {"type": "function", "function": {"name": "weather", "parameters": SCHEMA}}
#: No library may report to its maker, or fetch a list of prices.
QUIET = {
    "DO_NOT_TRACK": "1", "HF_HUB_OFFLINE": "1", "LANGCHAIN_TRACING_V2": "false", "LANGSMITH_TRACING": "false",
    "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS": "True", "LITELLM_LOCAL_BLOG_POSTS": "True",
    "LITELLM_LOCAL_MODEL_COST_MAP": "True", "LITELLM_MODE": "PRODUCTION", "LITELLM_TELEMETRY": "False",
    "NO_PROXY": "127.0.0.1", "OTEL_SDK_DISABLED": "true", "PYDANTIC_AI_NO_BANNER": "1", "no_proxy": "127.0.0.1",
}  # fmt: skip


class Way(NamedTuple):
    """`needs` are modules. A way with `has_tool` makes two calls: the first answer asks for `weather`."""

    call: Callable[[str], Any]
    needs: tuple[str, ...]
    result: object
    has_tool: bool


WAYS: dict[str, Way] = {}
errors: list[BaseException] = []  #: that the nodes have seen
jobs: list[Callable[[], Any]] = []  #: for a node to do


def way(*needs: str, result: object = ANSWER, has_tool: bool = False, **variants: dict[str, Any]) -> Any:
    """Add a function to `WAYS`: once, or once for each of the `variants` of its arguments."""

    def add(function: Callable[..., Any]) -> Callable[..., Any]:
        for variant, arguments in (variants or {"": {}}).items():
            name = f"{function.__name__}-{variant}".removesuffix("-")
            WAYS[name] = Way(partial(function, **arguments), needs, result, has_tool)
        return function

    return add


WHOLE_AND_STREAMED = {"whole": {"stream": False}, "streamed": {"stream": True}}


def weather(city: str) -> str:
    """Tell the weather."""
    return f"rain in {city}"


# -- openai


def _openai(url: str, name: str = "OpenAI") -> Any:
    return getattr(import_module("openai"), name)(base_url=f"{url}/v1", api_key=KEY)


@way("openai")
def openai_chat(url: str) -> str:
    with _openai(url) as client:
        return client.chat.completions.create(model=GPT, messages=ASKED).choices[0].message.content


@way("openai")
def openai_chat_streamed(url: str) -> str:
    with _openai(url) as client:
        chunks = client.chat.completions.create(model=GPT, messages=ASKED, stream=True)
        return "".join(chunk.choices[0].delta.content or "" for chunk in chunks)


@way("openai", **WHOLE_AND_STREAMED)
async def openai_chat_async(url: str, stream: bool) -> str:
    async with _openai(url, "AsyncOpenAI") as client:
        got = await client.chat.completions.create(model=GPT, messages=ASKED, stream=stream)
        if not stream:
            return got.choices[0].message.content
        return "".join([chunk.choices[0].delta.content or "" async for chunk in got])


@way("openai", has_tool=True, **WHOLE_AND_STREAMED)
def openai_chat_tools(url: str, stream: bool) -> str:
    def ask(messages: list[Any]) -> Any:
        if not stream:
            return client.chat.completions.create(model=GPT, messages=messages, tools=[CHAT_TOOL]).choices[0].message
        with client.chat.completions.stream(model=GPT, messages=messages, tools=[CHAT_TOOL]) as events:
            return events.get_final_completion().choices[0].message

    with _openai(url) as client:
        message = ask(ASKED)
        (call,) = message.tool_calls
        result = {"role": "tool", "tool_call_id": call.id, "content": weather(**json.loads(call.function.arguments))}
        return ask([*ASKED, message, result]).content


@way("openai", **WHOLE_AND_STREAMED)
def openai_completions(url: str, stream: bool) -> str:
    with _openai(url) as client:
        got = client.completions.create(model="gpt-3.5-turbo-instruct", prompt=QUESTION, stream=stream)
        return "".join(each.choices[0].text for each in (got if stream else [got]))


@way("openai", has_tool=True, **WHOLE_AND_STREAMED)
def openai_responses_tools(url: str, stream: bool) -> str:
    def ask(items: list[Any]) -> Any:
        tools = [{"type": "function", "name": "weather", "parameters": SCHEMA}]
        got = client.responses.create(model=GPT, input=items, tools=tools, stream=stream)
        return list(got)[-1].response if stream else got

    with _openai(url) as client:
        output = ask(ASKED).output
        result = weather(**json.loads(output[-1].arguments))
        item = {"type": "function_call_output", "call_id": output[-1].call_id, "output": result}
        return ask([*ASKED, *output, item]).output_text


@way("openai")
async def openai_responses_async(url: str) -> str:
    async with _openai(url, "AsyncOpenAI") as client, client.responses.stream(model=GPT, input=QUESTION) as events:
        return (await events.get_final_response()).output_text


@way("openai", result=VECTOR)
def openai_embeddings(url: str) -> list[float]:
    with _openai(url) as client:
        return client.embeddings.create(model="text-embedding-3-small", input=[QUESTION]).data[0].embedding


@way("openai")
def openai_azure(url: str) -> str:
    with import_module("openai").AzureOpenAI(azure_endpoint=url, api_key=KEY, api_version="2024-10-21") as client:
        return client.chat.completions.create(model=GPT, messages=ASKED).choices[0].message.content


# -- threads

POOL = ThreadPoolExecutor(1, "shared-by-all-nodes")


@way("openai")
def in_a_shared_pool(url: str) -> str:
    return POOL.submit(openai_chat, url).result()


@way("openai")
def in_a_thread(url: str) -> str:
    outcomes: list[Any] = []

    def work() -> None:
        try:
            outcomes.append(openai_chat_streamed(url))
        except Exception as error:
            outcomes.append(error)

    thread = threading.Thread(target=work)
    thread.start()
    thread.join()
    if isinstance(outcomes[0], Exception):
        raise outcomes[0]
    return outcomes[0]


@way("openai")
async def in_the_loops_executor(url: str) -> str:
    return await asyncio.get_running_loop().run_in_executor(None, openai_chat, url)


# -- anthropic


@way("anthropic", has_tool=True, **WHOLE_AND_STREAMED)
def anthropic_tools(url: str, stream: bool) -> str:
    def ask(messages: list[Any]) -> Any:
        tools = [{"name": "weather", "input_schema": SCHEMA}]
        request = {"model": CLAUDE, "max_tokens": 99, "messages": messages, "tools": tools}
        if not stream:
            return client.messages.create(**request).content
        with client.messages.stream(**request) as events:
            return events.get_final_message().content

    with import_module("anthropic").Anthropic(base_url=url, api_key=KEY) as client:
        (call,) = ask(ASKED)
        result = {"type": "tool_result", "tool_use_id": call.id, "content": weather(**call.input)}
        return ask([*ASKED, {"role": "assistant", "content": [call]}, {"role": "user", "content": [result]}])[0].text


@way("anthropic")
async def anthropic_async(url: str) -> str:
    async with (
        import_module("anthropic").AsyncAnthropic(base_url=url, api_key=KEY) as client,
        client.beta.messages.stream(model=CLAUDE, max_tokens=99, messages=ASKED) as events,
    ):
        return "".join([text async for text in events.text_stream])


@way("anthropic")
def anthropic_on_vertex(url: str) -> str:
    vertex = import_module("anthropic").AnthropicVertex
    with vertex(base_url=f"{url}/v1", access_token=KEY, region="here", project_id="ours") as client:
        return client.messages.create(model=CLAUDE, max_tokens=99, messages=ASKED).content[0].text


# -- google-genai


def _google(url: str) -> Any:
    return import_module("google.genai").Client(api_key=KEY, vertexai=False, http_options={"base_url": url})


@way("google.genai", has_tool=True, **WHOLE_AND_STREAMED)
def google_tools(url: str, stream: bool) -> str:
    with _google(url) as client:
        chat = client.chats.create(model=GEMINI, config={"tools": [weather], "temperature": 0})
        got = chat.send_message_stream(QUESTION) if stream else [chat.send_message(QUESTION)]
        return "".join(part.text or "" for each in got for part in each.parts)


@way("google.genai", "aiohttp", **WHOLE_AND_STREAMED)
async def google_async(url: str, stream: bool) -> str:
    async with _google(url).aio as client:
        if not stream:
            return (await client.models.generate_content(model=GEMINI, contents=QUESTION)).text
        chunks = await client.models.generate_content_stream(model=GEMINI, contents=QUESTION)
        return "".join([chunk.text async for chunk in chunks])


@way("google.genai", result=VECTOR)
def google_embeddings(url: str) -> list[float]:
    with _google(url) as client:
        return client.models.embed_content(model="gemini-embedding-001", contents=QUESTION).embeddings[0].values


# -- ollama


@way("ollama", has_tool=True, **WHOLE_AND_STREAMED)
def ollama_tools(url: str, stream: bool) -> str:
    def ask(messages: list[Any]) -> list[Any]:
        got = import_module("ollama").Client(url).chat(LLAMA, messages, tools=[weather], stream=stream)
        return [each.message for each in (got if stream else [got])]

    message = ask(ASKED)[0]
    result = {"role": "tool", "tool_name": "weather", "content": weather(**message.tool_calls[0].function.arguments)}
    return "".join(each.content for each in ask([*ASKED, message, result]))


@way("ollama")
async def ollama_generate_async(url: str) -> str:
    chunks = await import_module("ollama").AsyncClient(url).generate(LLAMA, QUESTION, stream=True)
    return "".join([chunk.response async for chunk in chunks])


@way("ollama", result=VECTOR)
def ollama_embeddings(url: str) -> list[float]:
    return list(import_module("ollama").Client(url).embed(LLAMA, QUESTION).embeddings[0])


# -- pydantic-ai


def _agent(url: str, api: str) -> Any:
    vendor, model, provider, name, base_url = {
        "chat": ("openai", "OpenAIChatModel", "OpenAIProvider", GPT, f"{url}/v1"),
        "responses": ("openai", "OpenAIResponsesModel", "OpenAIProvider", "gpt-5-mini", f"{url}/v1"),
        "anthropic": ("anthropic", "AnthropicModel", "AnthropicProvider", CLAUDE, url),
        "google": ("google", "GoogleModel", "GoogleProvider", GEMINI, url),
    }[api]
    provider_class = getattr(import_module(f"pydantic_ai.providers.{vendor}"), provider)
    model_class = getattr(import_module(f"pydantic_ai.models.{vendor}"), model)
    made = model_class(name, provider=provider_class(base_url=base_url, api_key=KEY))
    return import_module("pydantic_ai").Agent(made, tools=[weather])


@way("pydantic_ai", "openai", has_tool=True, chat={"api": "chat"}, responses={"api": "responses"})
@way("pydantic_ai", "anthropic", has_tool=True, anthropic={"api": "anthropic"})
@way("pydantic_ai", "google.genai", has_tool=True, google={"api": "google"})
async def pydantic_ai_streamed(url: str, api: str) -> str:
    async with _agent(url, api) as agent, agent.run_stream(QUESTION) as result:
        return await result.get_output()


@way("pydantic_ai", "openai", has_tool=True)
def pydantic_ai_sync(url: str) -> str:
    return _agent(url, "chat").run_sync(QUESTION).output


# -- LangChain


def _chat_model(url: str, api: str) -> Any:
    if api == "anthropic":
        return import_module("langchain_anthropic").ChatAnthropic(model=CLAUDE, base_url=url, api_key=KEY)
    chat_model = import_module("langchain_openai").ChatOpenAI
    return chat_model(model=GPT, base_url=f"{url}/v1", api_key=KEY, use_responses_api=api == "responses")


@way("langchain_openai", has_tool=True, chat={"api": "chat"}, responses={"api": "responses"})
@way("langchain_anthropic", has_tool=True, anthropic={"api": "anthropic"})
def langchain_tools(url: str, api: str) -> str:
    model = _chat_model(url, api).bind_tools([weather])
    message = model.invoke(ASKED)
    (call,) = message.tool_calls
    result = {"role": "tool", "tool_call_id": call["id"], "content": weather(**call["args"])}
    return str(model.invoke([*ASKED, message, result]).text)


@way("langchain_openai")
async def langchain_streamed_async(url: str) -> str:
    return "".join([chunk.content async for chunk in _chat_model(url, "chat").astream(QUESTION)])


# -- LiteLLM and DSPy

_GATEWAY_MODELS = {
    "openai": {"model": f"openai/{GPT}", "base": "/v1"},
    "anthropic": {"model": f"anthropic/{CLAUDE}", "base": ""},
    "gemini": {"model": f"gemini/{GEMINI}", "base": "/v1beta"},
}


@way("litellm", has_tool=True, **_GATEWAY_MODELS)
def litellm_tools(url: str, model: str, base: str) -> str:
    ask = partial(import_module("litellm").completion, model, api_base=url + base, api_key=KEY, tools=[CHAT_TOOL])
    message = ask(ASKED, max_tokens=99).choices[0].message
    (call,) = message.tool_calls
    result = {"role": "tool", "tool_call_id": call.id, "content": weather(**json.loads(call.function.arguments))}
    return ask([*ASKED, message, result], max_tokens=50).choices[0].message.content


@way("litellm", **_GATEWAY_MODELS)
def litellm_streamed(url: str, model: str, base: str) -> str:
    chunks = import_module("litellm").completion(model, ASKED, api_base=url + base, api_key=KEY, stream=True)
    return "".join(chunk.choices[0].delta.content or "" for chunk in chunks)


@way("litellm", **_GATEWAY_MODELS)
async def litellm_streamed_async(url: str, model: str, base: str) -> str:
    chunks = await import_module("litellm").acompletion(model, ASKED, api_base=url + base, api_key=KEY, stream=True)
    return "".join([chunk.choices[0].delta.content or "" async for chunk in chunks])


def _dspy(url: str, model: str, base: str) -> Any:
    return import_module("dspy").LM(model, api_base=url + base, api_key=KEY, cache=False)


@way("dspy", openai=_GATEWAY_MODELS["openai"], anthropic=_GATEWAY_MODELS["anthropic"])
def dspy_sync(url: str, model: str, base: str) -> str:
    return _dspy(url, model, base)(QUESTION)[0]


@way("dspy", openai=_GATEWAY_MODELS["openai"])
async def dspy_async(url: str, model: str, base: str) -> str:
    return (await _dspy(url, model, base).acall(QUESTION))[0]


# -- no SDK


def _read(status: int, lines: list[str], stream: bool) -> str:
    if status != 200:
        raise RuntimeError(f"{status}: {lines}")
    if not stream:
        return json.loads("".join(lines))["choices"][0]["message"]["content"]
    events = [json.loads(line.removeprefix("data: ")) for line in lines if line.startswith("data: {")]
    return "".join(event["choices"][0]["delta"].get("content", "") for event in events)


def _post(url: str, stream: bool) -> dict[str, Any]:
    body = {"model": GPT, "messages": ASKED, "stream": stream}
    return {"url": f"{url}/v1/chat/completions", "json": body, "headers": {"Authorization": f"Bearer {KEY}"}}


@way("requests", **WHOLE_AND_STREAMED)
def plain_requests(url: str, stream: bool) -> str:
    with import_module("requests").post(**_post(url, stream), stream=stream) as response:
        return _read(response.status_code, [line.decode() for line in response.iter_lines()], stream)


@way("httpx", **WHOLE_AND_STREAMED)
def plain_httpx(url: str, stream: bool) -> str:
    with import_module("httpx").stream("POST", **_post(url, stream)) as response:
        return _read(response.status_code, list(response.iter_lines()), stream)


@way("httpx", httpx={"library": "httpx"})
@way("httpx2", httpx2={"library": "httpx2"})
async def plain_async(url: str, library: str) -> str:
    async with import_module(library).AsyncClient() as client, client.stream("POST", **_post(url, True)) as response:
        return _read(response.status_code, [line async for line in response.aiter_lines()], True)
