"""A local S3 server."""

import contextlib
import importlib.util

import pytest

needs_s3 = pytest.mark.skipif(not importlib.util.find_spec("moto"), reason="needs moto, the S3 server")


@contextlib.contextmanager
def s3_server():
    """Runs a server with the bucket `lake`, points the environment at it, and yields boto3's Bucket."""
    import boto3
    from moto.server import ThreadedMotoServer

    server = ThreadedMotoServer("127.0.0.1", port=0, verbose=False)
    server.start()
    url = "http://{}:{}".format(*server.get_host_and_port())
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("AWS_ENDPOINT_URL", url)
            patch.setenv("AWS_REGION", "us-east-1")
            patch.setenv("AWS_ACCESS_KEY_ID", "test")
            patch.setenv("AWS_SECRET_ACCESS_KEY", "test")
            yield boto3.resource("s3").create_bucket(Bucket="lake")
    finally:
        server.stop()
