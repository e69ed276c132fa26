"""A local S3 server."""

import contextlib
import importlib.util
import threading

import pytest

needs_s3 = pytest.mark.skipif(not importlib.util.find_spec("moto"), reason="needs moto, the S3 server")


@contextlib.contextmanager
def s3_server(is_away=lambda headers: False):
    """Runs a server with the empty bucket `lake`, points the environment at it, and yields boto3's Bucket.

    The server answers 503 if `is_away` returns true for the headers of a request.
    """
    import boto3
    from moto.server import DomainDispatcherApplication, create_backend_app
    from werkzeug import Request, Response
    from werkzeug.serving import make_server

    moto = DomainDispatcherApplication(create_backend_app)

    def answer(environ, start_response):
        application = Response(status=503) if is_away(Request(environ).headers) else moto
        return application(environ, start_response)

    server = make_server("127.0.0.1", 0, answer, threaded=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.port}"
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("AWS_ENDPOINT_URL", url)
            patch.setenv("AWS_REGION", "us-east-1")
            patch.setenv("AWS_ACCESS_KEY_ID", "test")
            patch.setenv("AWS_SECRET_ACCESS_KEY", "test")

            # All servers of a process share moto's storage, so the bucket may hold the files of an earlier test.
            bucket = boto3.resource("s3").create_bucket(Bucket="lake")
            bucket.objects.all().delete()
            yield bucket
    finally:
        server.shutdown()
