"""Logging setup: readable lines on a terminal, and one JSON object per line elsewhere."""

import logging
import sys
from enum import StrEnum

import structlog


class LogLevel(StrEnum):
    """The minimum severity that is logged."""

    DEBUG = "debug"
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


def configure_logs(level: LogLevel = LogLevel.INFO) -> None:
    """Send the logs of this process to stderr.

    Args:
        level: Messages below this severity are dropped before they are formatted.
    """
    level_number = getattr(logging, level.value.upper())
    renderers: list[structlog.types.Processor]
    if sys.stderr.isatty():
        timestamper = structlog.processors.TimeStamper(fmt="%H:%M:%S.%f", utc=False, key="time")
        # Values can come from users and devices. `repr` escapes their control characters.
        renderers = [
            structlog.dev.ConsoleRenderer(
                colors=True, repr_native_str=True, exception_formatter=structlog.dev.plain_traceback
            )
        ]
    else:
        timestamper = structlog.processors.TimeStamper(fmt="iso", utc=True, key="time")
        renderers = [structlog.processors.format_exc_info, structlog.processors.JSONRenderer()]
    structlog.configure(
        processors=[
            structlog.contextvars.merge_contextvars,
            structlog.processors.add_log_level,
            timestamper,
            *renderers,
        ],
        wrapper_class=structlog.make_filtering_bound_logger(level_number),
        logger_factory=structlog.PrintLoggerFactory(file=sys.stderr),
        cache_logger_on_first_use=True,
    )
    # Some libraries use the standard logging module. Keep only their warnings and errors.
    logging.basicConfig(
        stream=sys.stderr, level=max(level_number, logging.WARNING), format="%(levelname)s %(name)s: %(message)s"
    )
