"""Helpers that the end-to-end tests share."""

from .host import HAS_SKLEARN, control_group, enter_own_network, needs_reuters, needs_root, needs_tool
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
    REPOSITORY,
    SHARED_DATA,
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
    shell,
    synthetic_rows,
    trained,
    wait_until,
)
