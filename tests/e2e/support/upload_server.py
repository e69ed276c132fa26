"""An HTTP server that receives the uploads of a run."""

import base64
import http.server
import re
import ssl
import threading

# The files that are uploaded without --upload-model.
SENT_FILES = [
    "filtered_logs.txt",
    "report.html",
    "report.json",
    "train_stats.csv",
    "val_stats.csv",
]


def strip_run_id(path):
    """Returns the name of an uploaded file in --out, from its `path` on the server, which must have a run's id."""
    return re.fullmatch(r".*/[0-9a-f]{16}-([^/]+)", path)[1]


def make_server_tls(certificate, key):
    """Returns the `tls` of a Target, from the paths of two PEM files."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context


class Target(http.server.ThreadingHTTPServer):
    """An upload server on a free port of `host`. It records the path of each request in `requests`.

    `files` has each file by its name on the server, and `stored` has the latest file of each name without the run's id.

    Each of the first requests consumes one entry of `faults`. An entry is either an HTTP error status, or "stall",
    which sets `stalled` and blocks until `released` is set. `tls` is an optional ssl.SSLContext. With `credentials`,
    such as "user:password", the server requires Basic authentication. With `folders`, a set of paths in which "" is
    the root, it stores files only in those, and creates further folders like a WebDAV server.
    """

    daemon_threads = True

    def __init__(self, faults=(), tls=None, host="127.0.0.1", credentials=None, folders=None):
        super().__init__((host, 0), Handler)
        self.socket = tls.wrap_socket(self.socket, server_side=True) if tls else self.socket
        self.faults = list(faults)
        self.authorization = credentials and "Basic " + base64.b64encode(credentials.encode()).decode()
        self.folders = folders
        self.files = {}
        self.stored = {}
        self.requests = []
        self.stalled, self.released = threading.Event(), threading.Event()
        self.url = f"{'https' if tls else 'http'}://{host}:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()

    def __exit__(self, *_):
        self.released.set()
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    """Stores the body of a PUT request and responds with a link to it, or injects the next fault."""

    def do_PUT(self):
        self.server.requests.append(self.path)
        fault = self.server.faults.pop(0) if self.server.faults else None
        length = int(self.headers["Content-Length"])
        if fault == "stall":
            self.server.stalled.set()
            self.server.released.wait()
            self.close_connection = True
            return
        content = self.rfile.read(length)
        if self.headers["Authorization"] != self.server.authorization:
            fault = 401
        elif self.lacks_parent(self.path):
            fault = 409
        if fault:
            self.send_error(fault)
            return
        name = strip_run_id(self.path)
        self.server.files[self.path.rsplit("/", 1)[1]] = self.server.stored[name] = content
        link = f"{self.server.url}/link/{name}\n".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(link)))
        self.end_headers()
        self.wfile.write(link)

    def do_GET(self):
        folder, name = self.path.rsplit("/", 1)
        content = (self.server.stored if folder == "/link" else self.server.files).get(name)
        if content is None:
            self.send_error(404)
            return
        self.send_response(200)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def do_MKCOL(self):
        folder = self.path.removesuffix("/")
        if self.server.folders is None or folder in self.server.folders:
            self.send_error(405)
        elif self.lacks_parent(folder):
            self.send_error(409)
        else:
            self.server.folders.add(folder)
            self.send_response(201)
            self.end_headers()

    def lacks_parent(self, path):
        return self.server.folders is not None and path.rsplit("/", 1)[0] not in self.server.folders

    def log_message(self, *_):
        pass
