"""Client of Quorate, a replicated ledger and key-value store. The manual is docs/clients.md in its repository."""

from __future__ import annotations

from datetime import timedelta
from typing import Sequence

from ._amounts import Amount, Available, BankFee, Fee, MinorUnits, Owed, Spendable, Split
from ._blocking import Client
from ._call import Caller, Level
from ._client import AsyncClient
from ._errors import Error, Refused, Unauthorized, Unavailable, Unknown
from ._escaped import escape_key, unescape_key
from ._filters import AccountFilter, Moment, Period, StatementFilter, TransactionFilter, TransferFilter, TurnoverFilter
from ._history import Fact, ObjectChange
from ._io import BlockingIo
from ._key_transactions import Comparison, KeyTransaction, Operation, OperationResult
from ._lock import Lock, LockLost
from ._records import (
    Account, BatchResult, Change, CodeSums, Entry, Event, Group, KeyHistory, Lease, Ledger, LedgerClose, Listing, NewTransaction,
    NewTransfer, Page, Posting, Response, Side, SkippedPosting, StatementLine, Sums, Transaction, Transfer, TrialBalance, Turnover,
)
from ._times import Duration, Time, Zone
from ._token import File

__all__ = [
    "connect", "connect_async", "Client", "AsyncClient", "Level", "Lock", "escape_key", "unescape_key",
    "Error", "Refused", "Unauthorized", "Unavailable", "Unknown", "LockLost",
    "Amount", "Available", "BankFee", "Fee", "MinorUnits", "Owed", "Spendable", "Split", "Duration", "Time", "Zone",
    "AccountFilter", "Moment", "Period", "StatementFilter", "TransactionFilter", "TransferFilter", "TurnoverFilter", "Page", "Response",
    "Account", "CodeSums", "Group", "Ledger", "LedgerClose", "Side", "StatementLine", "Sums", "TrialBalance", "Turnover",
    "BatchResult", "Event", "NewTransaction", "NewTransfer", "Posting", "SkippedPosting", "Transaction", "Transfer",
    "Fact", "ObjectChange",
    "Change", "Comparison", "Entry", "KeyHistory", "KeyTransaction", "Lease", "Listing", "Operation", "OperationResult",
]


def connect(
    endpoints: str | Sequence[str], *, token: str | None = None, token_file: File | None = None, ca: File | None = None,
    timeout: float | timedelta = 10, consistency: Level = "leader", session: str | None = None, escaped_keys: bool = False,
    insecure_plain_token: bool = False,
) -> Client:
    """Creates a client, which threads can share. It connects at the first request.

    `endpoints` are the URLs of the nodes, as a list or separated by commas. `ca` is the file with their certificate authority.
    `token_file` is read again when it changes.
    `timeout` is the time in seconds for all attempts of one request. `consistency` is the level of reads.
    `session` continues the session of another client. With `escaped_keys`, all keys and prefixes are in the form of `escape_key`,
    and lists have the keys that are not UTF-8 too.
    A token leaves this machine only encrypted. Without `ca`, `insecure_plain_token` lifts that, for a network that a VPN protects.
    """
    return Client(AsyncClient(Caller(BlockingIo, endpoints, token, token_file, ca, timeout, consistency, session, escaped_keys, insecure_plain_token)))


def connect_async(
    endpoints: str | Sequence[str], *, token: str | None = None, token_file: File | None = None, ca: File | None = None,
    timeout: float | timedelta = 10, consistency: Level = "leader", session: str | None = None, escaped_keys: bool = False,
    insecure_plain_token: bool = False,
) -> AsyncClient:
    """Creates a client for one event loop of asyncio at a time. The arguments are those of `connect`."""
    from ._async_io import AsyncIo

    return AsyncClient(Caller(AsyncIo, endpoints, token, token_file, ca, timeout, consistency, session, escaped_keys, insecure_plain_token))
