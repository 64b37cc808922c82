"""All events: importing their files registers them."""
import disk_events  # noqa: F401
import domain_events  # noqa: F401
import guest_events  # noqa: F401
import network_events  # noqa: F401
import node_events  # noqa: F401
import preflight_events  # noqa: F401
from events import EVENTS

__all__ = ["EVENTS"]
