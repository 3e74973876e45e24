"""Blobs on S3, with s3fs against moto's server on loopback. They run in a process that has these packages."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.depth import deep

PACKAGES = Path(__file__).parents[2] / ".venv-s3"
PROGRAM = """
import json, os
import s3fs
from moto.server import ThreadedMotoServer
import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs

def error(call):
    s3fs.S3FileSystem.clear_instance_cache()
    try:
        call()
    except hx.StoreUnavailable as error:
        return str(error)

server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
server.start()
os.environ["AWS_ENDPOINT_URL"] = f"http://127.0.0.1:{server.get_host_and_port()[1]}"
lab = lambda: hx.Lab(pool="inline", store="sqlite:///lab.db", blobs="s3://misspelt/lab").close()
put = lambda: FileBlobs("s3://misspelt/lab").put(b"x")
seen = {"no credentials": [error(lab), error(put)]}
os.environ.update(AWS_ACCESS_KEY_ID="made-up", AWS_SECRET_ACCESS_KEY="made-up")
seen["misspelt"] = [error(lab), error(put)]
seen["buckets"] = s3fs.S3FileSystem().ls("")

s3fs.S3FileSystem().mkdir("bucket")
blobs, app, seen["requests"] = FileBlobs("s3://bucket/lab"), server._server.app, []
name = blobs.put(b"data")
server._server.app = lambda request, start: seen["requests"].append(request["REQUEST_METHOD"]) or app(request, start)
blobs.put(b"data")
server._server.app = app
seen["read"] = [blobs.get(name).decode(), [blob.size for blob in blobs.listed()]]

server.stop()
server._server.server_close()
s3fs.S3FileSystem.retries = 1
seen["away"] = error(lambda: FileBlobs("s3://bucket/lab").get(name))
print(json.dumps(seen))
"""
pytestmark = [
    deep,
    pytest.mark.slow,
    pytest.mark.server,
    pytest.mark.skipif(not PACKAGES.exists(), reason="s3fs and moto are not here: sh .ci/s3"),
]


def test_s3_gives_the_labs_own_errors_makes_no_bucket_and_downloads_nothing_to_put(tmp_path: Path) -> None:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")} | {
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_MAX_ATTEMPTS": "1",
        "HOME": str(tmp_path),
        "PYTHONPATH": str(PACKAGES),
    }
    command = [sys.executable, "-c", PROGRAM]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    seen: dict[str, Any] = json.loads(done.stdout.splitlines()[-1])
    assert all("s3://misspelt/lab: Unable to locate credentials" in str(text) for text in seen["no credentials"]), seen
    assert all("bucket does not exist; check its name" in str(text) for text in seen["misspelt"]), seen
    assert seen["buckets"] == []
    assert seen["requests"] == ["PUT"]
    assert seen["read"] == ["data", [4]]
    assert "s3://bucket/lab: Could not connect" in seen["away"]
