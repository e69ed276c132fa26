"""Shared helpers for the end-to-end tests.

`process` runs the program, `node` starts nodes and clusters, and `host` provides namespaces and cgroups. Import
`markdown`, `terminal`, `upload_server` and `wordnet` directly.
"""

from .host import HAS_SKLEARN, cpu_limit, enter_own_network, memory_limit, needs_root, needs_tool
from .node import Node, SwarmTest
from .process import (
    ANY_PORTS,
    AT_ONCE,
    DATA,
    ENDLESS,
    FILES,
    HOGWILD,
    IDLE,
    LIMIT_SECONDS,
    NOBODY,
    REAL_DATA,
    REPOSITORY,
    SIGHUP,
    SIGINT,
    SIGKILL,
    SIGTERM,
    TEST,
    TRAIN,
    cache,
    clean_environment,
    connect,
    free_port,
    hogwild,
    run,
    scaled,
    shell,
    synthetic_rows,
    trained,
    wait_until,
)
