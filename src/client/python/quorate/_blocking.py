"""The blocking form of the client. Its methods have the arguments and the documentation of `AsyncClient`."""

from __future__ import annotations

from contextlib import contextmanager
from functools import wraps
from typing import TYPE_CHECKING, Any, AsyncGenerator, Callable, Coroutine, Generator, Iterator, TypeVar

from ._client import AsyncClient
from ._io import finish
from ._lock import Lock
from ._times import Duration

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")
T = TypeVar("T")


def call(method: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate[Client, P], T]:
    @wraps(method)
    def run(self: Client, /, *args: P.args, **options: P.kwargs) -> T:
        return finish(method(self._inner, *args, **options))

    return run


def each(method: Callable[Concatenate[AsyncClient, P], AsyncGenerator[T, None]]) -> Callable[Concatenate[Client, P], Generator[T, None, None]]:
    @wraps(method)
    def run(self: Client, /, *args: P.args, **options: P.kwargs) -> Generator[T, None, None]:
        items = method(self._inner, *args, **options)
        try:
            while True:
                yield finish(items.__anext__())
        except StopAsyncIteration:
            return
        finally:
            finish(items.aclose())

    return run


class Client:
    """A blocking client; see `connect`. A call raises `Refused`, `Unavailable` or `Unknown` if it fails."""

    def __init__(self, inner: AsyncClient) -> None:
        self._inner = inner

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def session(self) -> str | None:
        """The newest state that this client has seen. Another client continues from it with `session=`."""
        return self._inner.session

    @contextmanager
    def lock(self, name: str, *, ttl: Duration = 10) -> Iterator[Lock]:
        """Waits for a lock and holds it during the block. Leaving the block raises `LockLost` if the lock was lost."""
        held = self._inner.lock(name, ttl=ttl)
        lock = finish(held.__aenter__())
        try:
            yield lock
        except BaseException as error:
            finish(held.__aexit__(type(error), error, error.__traceback__))
            raise
        finish(held.__aexit__(None, None, None))

    close = call(AsyncClient.close)
    request = call(AsyncClient.request)
    create_ledger = call(AsyncClient.create_ledger)
    get_ledger = call(AsyncClient.get_ledger)
    ledgers = each(AsyncClient.ledgers)
    trial_balance = call(AsyncClient.trial_balance)
    sums = call(AsyncClient.sums)
    turnover = call(AsyncClient.turnover)
    close_ledger = call(AsyncClient.close_ledger)
    set_time_zone = call(AsyncClient.set_time_zone)
    get_close = call(AsyncClient.get_close)
    close_file = call(AsyncClient.close_file)
    create_account = call(AsyncClient.create_account)
    account = call(AsyncClient.account)
    get_account = call(AsyncClient.get_account)
    accounts = each(AsyncClient.accounts)
    account_page = call(AsyncClient.account_page)
    change_account = call(AsyncClient.change_account)
    freeze_account = call(AsyncClient.freeze_account)
    unfreeze_account = call(AsyncClient.unfreeze_account)
    transfer = call(AsyncClient.transfer)
    hold = call(AsyncClient.hold)
    adjust = call(AsyncClient.adjust)
    capture = call(AsyncClient.capture)
    void = call(AsyncClient.void)
    refund = call(AsyncClient.refund)
    chargeback = call(AsyncClient.chargeback)
    win_dispute = call(AsyncClient.win_dispute)
    lose_dispute = call(AsyncClient.lose_dispute)
    transaction = call(AsyncClient.transaction)
    transfer_batch = call(AsyncClient.transfer_batch)
    transaction_batch = call(AsyncClient.transaction_batch)
    change_transfer = call(AsyncClient.change_transfer)
    change_transaction = call(AsyncClient.change_transaction)
    get_transfer = call(AsyncClient.get_transfer)
    get_transaction = call(AsyncClient.get_transaction)
    transfers = each(AsyncClient.transfers)
    transfer_page = call(AsyncClient.transfer_page)
    transactions = each(AsyncClient.transactions)
    transaction_page = call(AsyncClient.transaction_page)
    steps = each(AsyncClient.steps)
    account_history = each(AsyncClient.account_history)
    payment_history = each(AsyncClient.payment_history)
    statement = each(AsyncClient.statement)
    feed = each(AsyncClient.feed)
    get = call(AsyncClient.get)
    put = call(AsyncClient.put)
    delete = call(AsyncClient.delete)
    keys = call(AsyncClient.keys)
    entries = each(AsyncClient.entries)
    key_history = call(AsyncClient.key_history)
    key_transaction = call(AsyncClient.key_transaction)
    raise_revision = call(AsyncClient.raise_revision)
    create_lease = call(AsyncClient.create_lease)
    get_lease = call(AsyncClient.get_lease)
    renew_lease = call(AsyncClient.renew_lease)
    revoke_lease = call(AsyncClient.revoke_lease)
    get_stored_result = call(AsyncClient.get_stored_result)
    watch = each(AsyncClient.watch)
