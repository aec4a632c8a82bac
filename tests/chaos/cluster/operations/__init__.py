"""What operators do. Importing a family adds its rows to the table."""

from . import (
    access,
    archive,
    console,
    console_access,
    consumer_groups,
    daily,
    definitions,
    deployments,
    messages,
    neighbours,
    pipes,
    relays,
    replicas,
    restore,
    scaling,
    settings,
    sites,
    topics,
    waiting,
)
from .table import TABLE

__all__ = ["TABLE", "access", "archive", "console", "console_access", "consumer_groups", "daily", "definitions", "deployments",
           "messages", "neighbours", "pipes", "relays", "replicas", "restore", "scaling", "settings", "sites", "topics",
           "waiting"]
