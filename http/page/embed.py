"""Puts files into the program: embed.py OUTPUT.cpp FILE...

Writes OUTPUT.cpp, which includes each file byte for byte (.incbin) as it is and packed with gzip, and lists them for
http/body.hpp. The packed forms are written beside OUTPUT.cpp. The tag of a file is made of its bytes alone, so that
two builds of the same files agree.
"""

import gzip
import hashlib
import pathlib
import sys

TYPES = {
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".json": "application/json",
    ".svg": "image/svg+xml",
}

HEAD = """// Made by embed.py.
#include "http/body.hpp"

namespace hogwild::http {
namespace {

extern "C" {
"""


def checked_path(path):
    text = str(path.resolve())
    if any(c in text for c in '"\\\n'):
        sys.exit(f"{text}: a path with such characters cannot be embedded")
    return text


def main():
    output, *files = map(pathlib.Path, sys.argv[1:])
    symbols, declarations, rows = [], [], []
    for number, file in enumerate(files):
        content = file.read_bytes()
        compressed = output.with_name(f"{file.name}.gz")
        compressed.write_bytes(gzip.compress(content, 9, mtime=0))
        for variant, path in [("uncompressed", file), ("compressed", compressed)]:
            name = f"hogwild_asset_{number}_{variant}"
            symbols.append(
                f'asm(".pushsection .rodata\\n.global {name}, {name}_end\\n{name}:\\n'
                f'.incbin \\"{checked_path(path)}\\"\\n{name}_end:\\n.byte 0\\n.popsection");'
            )
            declarations.append(f"extern const char {name}[], {name}_end[];")
        plain_name, compressed_name = f"hogwild_asset_{number}_uncompressed", f"hogwild_asset_{number}_compressed"
        digest = hashlib.sha256(content).hexdigest()[:16]
        rows.append(
            f'    {{"{file.name}", "{TYPES[file.suffix]}", "{digest}", {{{plain_name}, {plain_name}_end}}, '
            f"{{{compressed_name}, {compressed_name}_end}}}},"
        )
    output.write_text(
        "\n".join(
            [
                *symbols,
                HEAD + "\n".join(declarations),
                "}",
                "",
                "const EmbeddedFile kFiles[] = {",
                *rows,
                "};",
                "",
                "}  // namespace",
                "",
                "std::span<const EmbeddedFile> embedded_files() { return kFiles; }",
                "",
                "}  // namespace hogwild::http",
                "",
            ]
        )
    )


main()
