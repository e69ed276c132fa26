"""A cluster DNS server for kubelab.

    minidns.py ADDRESS API_URL CA_FILE TOKEN_FILE

Answers queries for A records at ADDRESS:53 (UDP) from the Services and EndpointSlices of the API server. kubelab has no
kube-proxy, so every Service resolves to the addresses of its ready pods, as a headless Service does.
"""

import json
import pathlib
import random
import socket
import ssl
import struct
import sys
import threading
import time
import urllib.request

SUFFIX = ".svc.cluster.local"
HEADER_SIZE = 12
TYPE_A = CLASS_IN = 1
AUTHORITATIVE_RESPONSE = 0x8580
NXDOMAIN = 3
POINTER_TO_QUESTION = b"\xc0\x0c"
TTL_SECONDS = 5


class Mirror:
    """A local copy of all objects of one kind, which a thread keeps up to date."""

    def __init__(self, url, token, tls):
        self.objects = {}  # by (namespace, name)
        self._url, self._token, self._tls = url, token, tls
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self):
        while True:
            try:
                self._list_and_watch()
            except Exception as error:  # the API server may be starting or overloaded
                print(self._url, error, flush=True)
            time.sleep(0.5)

    def _list_and_watch(self):
        with self._get("") as response:
            listing = json.load(response)
        self.objects = {self._key(item): item for item in listing["items"]}
        with self._get(f"?watch=1&resourceVersion={listing['metadata']['resourceVersion']}") as lines:
            for event in map(json.loads, lines):
                if event["type"] == "ERROR":
                    return
                if event["type"] == "DELETED":
                    self.objects.pop(self._key(event["object"]), None)
                else:
                    self.objects[self._key(event["object"])] = event["object"]

    def _get(self, query):
        request = urllib.request.Request(self._url + query, headers={"Authorization": f"Bearer {self._token}"})
        return urllib.request.urlopen(request, context=self._tls)

    @staticmethod
    def _key(item):
        return item["metadata"]["namespace"], item["metadata"]["name"]


def resolve(name, services, slices):
    """Returns the IPv4 addresses of [HOST.]SERVICE.NAMESPACE.svc.cluster.local, in random order."""
    parts = name.removesuffix(SUFFIX).split(".")
    if not name.endswith(SUFFIX) or len(parts) not in (2, 3):
        return []
    *host, service, namespace = parts
    if (namespace, service) not in services.objects:
        return []
    addresses = {
        address
        for item in list(slices.objects.values())
        if item["metadata"]["namespace"] == namespace
        and item["metadata"].get("labels", {}).get("kubernetes.io/service-name") == service
        for endpoint in item.get("endpoints") or []
        if endpoint.get("conditions", {}).get("ready") is not False and host in ([], [endpoint.get("hostname")])
        for address in endpoint["addresses"]
    }
    return random.sample(sorted(addresses), len(addresses))


def build_response(query, services, slices):
    """Returns the response to a DNS query with one question (RFC 1035, section 4)."""
    offset, labels = HEADER_SIZE, []
    while length := query[offset]:
        labels.append(query[offset + 1 : offset + 1 + length].decode())
        offset += 1 + length
    (record_type,) = struct.unpack_from(">H", query, offset + 1)
    addresses = resolve(".".join(labels).lower(), services, slices)
    records = [
        POINTER_TO_QUESTION + struct.pack(">HHIH", TYPE_A, CLASS_IN, TTL_SECONDS, 4) + socket.inet_aton(address)
        for address in addresses
        if record_type == TYPE_A
    ]
    flags = AUTHORITATIVE_RESPONSE | (0 if addresses else NXDOMAIN)
    header = query[:2] + struct.pack(">5H", flags, 1, len(records), 0, 0)
    return header + query[HEADER_SIZE : offset + 5] + b"".join(records)


def main(address, api_url, ca_file, token_file):
    token = pathlib.Path(token_file).read_text().split(",")[0]
    tls = ssl.create_default_context(cafile=ca_file)
    services = Mirror(f"{api_url}/api/v1/services", token, tls)
    slices = Mirror(f"{api_url}/apis/discovery.k8s.io/v1/endpointslices", token, tls)
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((address, 53))
    while True:
        query, client = server.recvfrom(4096)
        try:
            server.sendto(build_response(query, services, slices), client)
        except (OSError, IndexError, ValueError, struct.error) as error:
            print(query, error, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
