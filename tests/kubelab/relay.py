"""Forwards a free TCP port of 127.0.0.1 to an address in another network namespace, and prints the port.

Usage: relay.py NAMESPACE_FILE ADDRESS PORT
"""

import ctypes
import os
import socket
import sys
import threading


def copy(source, destination):
    try:
        while data := source.recv(1 << 16):
            destination.sendall(data)
        destination.shutdown(socket.SHUT_WR)
    except OSError:
        destination.close()


def main(namespace_file, address, port):
    listener = socket.create_server(("127.0.0.1", 0))  # a socket stays in the namespace where it was created
    if ctypes.CDLL(None, use_errno=True).setns(os.open(namespace_file, os.O_RDONLY), 0) != 0:
        sys.exit(f"setns: {os.strerror(ctypes.get_errno())}")
    print(listener.getsockname()[1], flush=True)
    while True:
        client, _ = listener.accept()
        try:
            server = socket.create_connection((address, int(port)))
        except OSError:
            client.close()
            continue
        for pair in (client, server), (server, client):
            threading.Thread(target=copy, args=pair, daemon=True).start()


if __name__ == "__main__":
    main(*sys.argv[1:])
