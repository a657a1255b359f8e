"""Times and durations."""

from __future__ import annotations

import re
from datetime import date, datetime, timedelta, timezone
from typing import Union
from zoneinfo import ZoneInfo

#: A `datetime` with a time zone, which is a time of posting, a `date`, which is a date of the ledger, or one of them as in RFC 3339.
Time = Union[datetime, date, str]
#: A time zone of the IANA database, such as "Europe/Berlin".
Zone = Union[ZoneInfo, str]
#: Whole seconds: a `timedelta`, a string such as "7d", or their number.
Duration = Union[timedelta, str, int]

UNIT_MILLISECONDS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}


def to_time(time: Time | None) -> str | None:
    if isinstance(time, datetime):
        if time.utcoffset() is None:
            raise ValueError(f"the time {time} needs a time zone")
        time = time.astimezone(timezone.utc)
    return time.isoformat() if isinstance(time, date) else time


def is_day(time: object) -> bool:
    """Tells whether a result of `to_time` is a day, and no moment."""
    return isinstance(time, str) and bool(re.fullmatch(r"[0-9]{4}-[0-9]{2}-[0-9]{2}", time))


def to_timedelta(text: str) -> timedelta:
    parts = re.fullmatch(r"([0-9]{1,12})(ms|s|m|h|d)", text)
    if not parts or (milliseconds := int(parts[1]) * UNIT_MILLISECONDS[parts[2]]) >= timedelta.max.total_seconds() * 1000:
        raise ValueError(f'a duration must be a positive whole number of seconds, or have a unit as in "90s", "15m", "12h" or "7d", not {text!r}')
    return timedelta(milliseconds=milliseconds)


def to_seconds(duration: Duration) -> int:
    span = to_timedelta(duration) if isinstance(duration, str) else duration
    seconds = span // timedelta(seconds=1) if isinstance(span, timedelta) and not span.microseconds else span
    if type(seconds) is not int or seconds < 1:
        raise ValueError(f"a duration must be a positive whole number of seconds, not {duration!r}")
    return seconds


def to_duration(duration: Duration | None) -> str | None:
    return None if duration is None else f"{to_seconds(duration)}s"
