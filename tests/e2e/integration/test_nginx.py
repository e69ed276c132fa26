"""Uploads to a real WebDAV server."""

import subprocess

import pytest

from support import FILES, needs_tool, own_network, wait_until

CONFIGURATION = """
daemon off;
master_process off;
pid {directory}/nginx.pid;
error_log {directory}/error.log;
events {{ }}
http {{
  access_log off;
  client_body_temp_path {directory}/body;
  proxy_temp_path {directory}/proxy;
  fastcgi_temp_path {directory}/fastcgi;
  uwsgi_temp_path {directory}/uwsgi;
  scgi_temp_path {directory}/scgi;
  client_max_body_size 100m;
  server {{
    listen 127.0.0.1:8080;
    root {directory}/files;
    location / {{ dav_methods PUT MKCOL; }}
  }}
}}
"""


@pytest.fixture
def url(swarm):
    """Starts nginx, and returns the URL of a folder that the upload has to create, with its parent."""
    (swarm.directory / "files").mkdir()
    swarm.enter(own_network())
    configuration = swarm.write("nginx.conf", CONFIGURATION.format(directory=swarm.directory))
    nginx = swarm.enter(subprocess.Popen(["nginx", "-e", "stderr", "-p", swarm.directory, "-c", configuration]))
    swarm.defer(nginx.terminate)
    wait_until((swarm.directory / "nginx.pid").exists, "nginx listens")
    return "http://127.0.0.1:8080/runs/today"


@needs_tool("nginx")
def test_every_file_arrives_and_its_link_is_printed(swarm, url):
    nodes = swarm.start_swarm(2, "--epochs", "2", "--upload", url, "--upload-model")
    run_id = swarm.assert_same_result(nodes, accuracy=0.5)["run"]["id"]
    stored = swarm.directory / "files/runs/today"
    assert sorted(path.name for path in stored.iterdir()) == [f"{run_id}-{name}" for name in FILES]
    assert (stored / f"{run_id}-model.bin").read_bytes() == (nodes[0].out / "model.bin").read_bytes()
    [uploader] = [node for node in nodes if node.report()["links"]]
    assert set(uploader.report()["links"]) == set(FILES)
    for name in FILES:
        uploader.await_log(f"{url}/{run_id}-{name}")
