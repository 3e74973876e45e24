"""A local server that answers with a text or a tool call, in the format of whichever provider it is asked as."""

import json
import os
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from hexdag_lab.model_calls.event_stream import EVENT_STREAM, frames_of

TOKENS_IN, TOKENS_OUT = 1000, 100
#: With these, boto3 looks for no credentials of this machine.
AWS_ENVIRONMENT = {
    "AWS_ACCESS_KEY_ID": "invented",
    "AWS_SECRET_ACCESS_KEY": "invented",
    "AWS_DEFAULT_REGION": "us-east-1",
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
}
CONVERSE_METADATA = {
    "usage": {"inputTokens": TOKENS_IN, "outputTokens": TOKENS_OUT, "totalTokens": TOKENS_IN + TOKENS_OUT},
    "metrics": {"latencyMs": 1},
}


class Provider(ThreadingHTTPServer):
    """`script` gets the body of a request as text, and returns a text or a `ToolCall`. `asked` lists those bodies."""

    def __init__(self, script):
        super().__init__(("127.0.0.1", 0), Handler)
        self.script, self.asked = script, []
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        request = self.rfile.read(int(self.headers["content-length"])).decode()
        self.server.asked.append(request)
        id_ = f"call_{len(self.server.asked)}"
        content_type, content = respond(self.path, json.loads(request), self.server.script(request), id_)
        with suppress(ConnectionError):  # tests kill their clients
            self.send_response(200)
            self.send_header("content-type", content_type)
            self.send_header("content-length", str(len(content)))
            self.end_headers()
            self.wfile.write(content)

    def do_CONNECT(self):
        """As a proxy, it counts what would have left the machine."""
        self.server.asked.append(self.path)
        self.send_error(403)

    def log_message(self, *_):
        pass


def respond(path, body, said, id_):
    if path.endswith("/converse-stream"):
        return EVENT_STREAM, converse_stream(said, id_)
    writers = {"/converse": converse, "/messages": anthropic, ":generateContent": gemini, "/responses": responses}
    write = next((write for ending, write in writers.items() if ending in path), chat)
    answer = {"id": f"answer_{id_}", "model": body.get("model"), **write(said, id_)}
    if not body.get("stream"):
        return "application/json", json.dumps(answer).encode()
    (choice,) = answer["choices"]
    choice["delta"] = choice.pop("message")
    return "text/event-stream", f"data: {json.dumps(answer)}\n\ndata: [DONE]\n\n".encode()


def chat(said, id_):
    message, reason = {"content": said}, "stop"
    if not isinstance(said, str):
        function = {"name": said.name, "arguments": json.dumps(said.arguments)}
        call = {"index": 0, "id": id_, "type": "function", "function": function}
        message, reason = {"content": None, "tool_calls": [call]}, "tool_calls"
    usage = {"prompt_tokens": TOKENS_IN, "completion_tokens": TOKENS_OUT, "total_tokens": TOKENS_IN + TOKENS_OUT}
    choice = {"index": 0, "finish_reason": reason, "message": {"role": "assistant", **message}}
    return {"object": "chat.completion", "created": 1, "choices": [choice], "usage": usage}


def responses(said, id_):
    item = {
        "type": "message",
        "role": "assistant",
        "content": [{"type": "output_text", "text": said, "annotations": []}],
    }
    if not isinstance(said, str):
        item = {"type": "function_call", "call_id": id_, "name": said.name, "arguments": json.dumps(said.arguments)}
    usage = {"input_tokens": TOKENS_IN, "output_tokens": TOKENS_OUT, "total_tokens": TOKENS_IN + TOKENS_OUT}
    output = [{"id": f"item_{id_}", "status": "completed", **item}]
    return {"object": "response", "created_at": 1, "status": "completed", "output": output, "usage": usage}


def stop_reason(said):
    return "end_turn" if isinstance(said, str) else "tool_use"


def anthropic(said, id_):
    block = {"type": "text", "text": said}
    if not isinstance(said, str):
        block = {"type": "tool_use", "id": id_, "name": said.name, "input": said.arguments}
    usage = {"input_tokens": TOKENS_IN, "output_tokens": TOKENS_OUT}
    return {
        "type": "message",
        "role": "assistant",
        "content": [block],
        "stop_reason": stop_reason(said),
        "usage": usage,
    }


def gemini(said, id_):
    part = {"text": said} if isinstance(said, str) else {"functionCall": {"name": said.name, "args": said.arguments}}
    usage = {"promptTokenCount": TOKENS_IN, "candidatesTokenCount": TOKENS_OUT}
    candidate = {"content": {"role": "model", "parts": [part]}, "finishReason": "STOP"}
    return {"candidates": [candidate], "usageMetadata": usage}


def converse(said, id_):
    block = {"text": said}
    if not isinstance(said, str):
        block = {"toolUse": {"toolUseId": id_, "name": said.name, "input": said.arguments}}
    message = {"role": "assistant", "content": [block]}
    return {"output": {"message": message}, "stopReason": stop_reason(said), **CONVERSE_METADATA}


def converse_stream(said, id_):
    events = [{"messageStart": {"role": "assistant"}}]
    if isinstance(said, str):
        deltas = [{"text": said[:2]}, {"text": said[2:]}]
    else:
        start = {"toolUse": {"toolUseId": id_, "name": said.name}}
        events.append({"contentBlockStart": {"contentBlockIndex": 0, "start": start}})
        arguments = json.dumps(said.arguments)
        deltas = [{"toolUse": {"input": piece}} for piece in (arguments[:2], arguments[2:])]
    events += [{"contentBlockDelta": {"contentBlockIndex": 0, "delta": delta}} for delta in deltas]
    events.append({"contentBlockStop": {"contentBlockIndex": 0}})
    events += [{"messageStop": {"stopReason": stop_reason(said)}}, {"metadata": CONVERSE_METADATA}]
    return frames_of("\n".join(map(json.dumps, events)).encode())
