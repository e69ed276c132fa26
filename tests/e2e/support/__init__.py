"""Shared helpers for the end-to-end tests.

`process` runs the program, `node` starts nodes and clusters, `host` provides namespaces and cgroups, and `sizes` lets
small files take the path of large ones. Import `browser`, `markdown`, `model_file`, `terminal`, `upload_server` and `wordnet`
directly.
"""

from .host import HAS_SKLEARN, cpu_limit, memory_limit, needs_root, needs_tool, own_network
from .node import Node, Swarm
from .process import (
    ANY_PORTS,
    COMPARED_BYTES,
    DATA,
    ENDLESS,
    FILES,
    HOGWILD,
    IDLE,
    LIMIT_SECONDS,
    NOBODY,
    REPOSITORY,
    SGD,
    SIGHUP,
    SIGINT,
    SIGKILL,
    SIGTERM,
    TEST,
    THREADED_DATA,
    TRAIN,
    clean_environment,
    connect,
    free_port,
    hogwild,
    make_row_file,
    run,
    shell,
    synthetic_file,
    synthetic_rows,
    trained,
    wait_until,
)
from .sizes import small_sizes
