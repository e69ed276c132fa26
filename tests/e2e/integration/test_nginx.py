"""Uploads to a real WebDAV server."""

import subprocess

from support import FILES, SwarmTest, enter_own_network, needs_tool, wait_until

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
    location / {{ dav_methods PUT; create_full_put_path on; }}
  }}
}}
"""


@needs_tool("nginx")
class Nginx(SwarmTest):
    def setUp(self):
        super().setUp()
        enter_own_network(self)
        configuration = self.write("nginx.conf", CONFIGURATION.format(directory=self.directory))
        self.addCleanup(
            self.enterContext(
                subprocess.Popen(["nginx", "-e", "stderr", "-p", self.directory, "-c", configuration])
            ).terminate
        )
        wait_until((self.directory / "nginx.pid").exists, "nginx listens")

    def test_every_file_arrives_and_its_link_is_printed(self):
        url = "http://127.0.0.1:8080/run"
        nodes = self.start_swarm(2, "--epochs", "2", "--upload", url, "--upload-model")
        report = self.assert_same_result(nodes, accuracy=0.5)
        stored = self.directory / "files" / "run"
        self.assertEqual(sorted(path.name for path in stored.iterdir()), FILES)
        self.assertEqual((stored / "model.liblinear").read_bytes(), (nodes[0].out / "model.liblinear").read_bytes())
        self.assertEqual(set(report["links"]), set(FILES))
        self.assertEqual(nodes[0].report()["links"], nodes[1].report()["links"])
        for node in nodes:
            for name in FILES:
                node.await_log(f"{url}/{name}")
