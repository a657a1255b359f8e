"""The requests of the client."""

from __future__ import annotations

from collections import Counter
from datetime import date
from decimal import Decimal
from typing import TYPE_CHECKING, AsyncContextManager, AsyncGenerator, Callable, Iterable, Literal, Mapping, Sequence

from ._amounts import Amount, Available, BankFee, Fee, MinorUnits, Owed, Spendable, Split, amount_field, check_amounts, is_doubtful
from ._call import Caller, Json, Level, Source, keyed, present, segment, watch_since
from ._end_mark import headers_of
from ._errors import Error, Refused, Unknown
from ._filters import (
    AccountFilter, Moment, StatementFilter, TransactionFilter, TransferFilter, TurnoverFilter, report_query, transaction_list, transfer_list,
)
from ._history import Fact, history_list, to_fact
from ._key_transactions import Comparison, KeyTransaction, Operation, comparison_row, operation_row, to_key_transaction
from ._lock import Lock, locked
from ._postings import amounts_of, is_about_amount, posting_row
from ._records import (
    Account, BatchResult, Change, Entry, Event, KeyHistory, Lease, Ledger, LedgerClose, Listing, NewTransaction, NewTransfer, Page, Posting,
    Response, Side, StatementLine, Sums, Transaction, Transfer, TrialBalance, Turnover, Unit,
    to_account, to_batch_result, to_bytes, to_change, to_close, to_entry, to_lease, to_ledger, to_page, to_skipped, to_sums,
    to_transfer, to_trial_balance, to_turnover, unit_of,
)
from ._times import Duration, Time, Zone, is_day, to_duration, to_time

if TYPE_CHECKING:
    from typing_extensions import Unpack

UNITS_MAX = 10_000
# Seconds between two requests for a close. The node waits too, before it answers that the close is not complete.
CLOSE_PAUSE = 0.1


class AsyncClient:
    """A client for asyncio; see `connect_async`. A call raises `Refused`, `Unavailable` or `Unknown` if it fails."""

    def __init__(self, caller: Caller) -> None:
        self._caller = caller
        # The decimal places of accounts and ledgers. They can differ only in another history of the cluster.
        self._units: dict[tuple[str, str, str], Unit] = {}

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the connections."""
        await self._caller.pool.close()

    @property
    def session(self) -> str | None:
        """The newest state that this client has seen. Another client continues from it with `session=`."""
        return self._caller.session

    async def request(
        self, method: str, path: str, *, query: Mapping[str, object] = {}, body: Json | str | bytes | None = None,
        headers: Mapping[str, str] = {}, repeatable: bool = False,
    ) -> Response:
        """Sends any request of the HTTP API. A write that may have arrived is sent again only if it is `repeatable`."""
        content = body if body is None or isinstance(body, dict) else to_bytes(body)
        answer = await self._caller.raw(method, path, query, content, headers, repeatable)
        return Response(answer.status, headers_of(answer.body, answer.headers), answer.body)

    async def create_ledger(self, id: str, asset: str, scale: int, *, time_zone: Zone | None = None) -> None:
        """Creates a ledger whose amounts have `scale` decimal places, unless it exists with the same fields.

        Its days begin at midnight in `time_zone`. Without one, the dates of its transfers move when the ledger gets one.
        """
        body = present({"id": id, "asset": asset, "scale": scale, "time_zone": None if time_zone is None else str(time_zone)})
        await self._caller.call("POST", "/v1/ledgers", body=body, headers=keyed())

    async def set_time_zone(self, ledger: str, time_zone: Zone) -> None:
        """Gives a ledger without a time zone this one. This cannot be undone."""
        await self._caller.call("PUT", f"/v1/ledgers/{segment(ledger)}/time-zone", body={"time_zone": str(time_zone)})

    async def get_ledger(self, id: str) -> Ledger | None:
        """Reads a ledger. Returns None if there is none."""
        row = await self._find(f"/v1/ledgers/{segment(id)}", "ledger_not_found")
        return None if row is None else to_ledger(row)

    async def ledgers(self, *, limit: int | None = None) -> AsyncGenerator[Ledger, None]:
        """Lists the ledgers by id."""
        async for page in self._caller.pages(Source("/v1/ledgers"), limit):
            for row in page["data"]:
                yield to_ledger(row)

    async def trial_balance(self, ledger: str, **moment: Unpack[Moment]) -> TrialBalance:
        """Sums the debits and the credits of all accounts of a ledger."""
        return to_trial_balance(await self._read(f"/v1/ledgers/{segment(ledger)}/trial-balance", report_query(moment, Moment)))

    async def sums(self, ledger: str, prefix: str, *, depth: int = 0, **moment: Unpack[Moment]) -> Sums:
        """Sums the accounts whose ids begin with `prefix`, with `depth` levels of groups."""
        return to_sums(await self._read(f"/v1/ledgers/{segment(ledger)}/sums", {"prefix": prefix, "depth": depth, **report_query(moment, Moment)}))

    async def turnover(self, ledger: str, prefix: str, *, depth: int = 0, **options: Unpack[TurnoverFilter]) -> Turnover:
        """Sums the debits and credits of a period for the accounts whose ids begin with `prefix`, by groups and by codes."""
        query = {"prefix": prefix, "depth": depth, **report_query(options, TurnoverFilter)}
        return to_turnover(await self._read(f"/v1/ledgers/{segment(ledger)}/turnover", query))

    async def close_ledger(self, ledger: str, before: date | str, *, time_zone: Zone | None = None) -> LedgerClose:
        """Closes all days before `before`, and waits until their sums and their digest are stored. This cannot be undone."""
        path = f"/v1/ledgers/{segment(ledger)}/close"
        body = present({"before": to_time(before), "time_zone": None if time_zone is None else str(time_zone)})
        answer = await self._caller.call("PUT", path, body=body)
        try:
            # Only a repetition makes a new leader continue.
            while not answer.data["complete"]:
                await self._caller.io.sleep(CLOSE_PAUSE)
                answer = await self._caller.call("PUT", path, body=body)
        except Error as error:
            # No repetition helps while a period file is missing.
            if isinstance(error, Refused) and error.code == "history_archived":
                raise
            raise Unknown(f"the days are closed, but their sums may not be stored: {error}") from error
        return to_close(answer.data)

    async def get_close(self, ledger: str) -> LedgerClose | None:
        """Reads the last close of a ledger. Returns None if the ledger does not exist."""
        row = await self._find(f"/v1/ledgers/{segment(ledger)}/close", "ledger_not_found")
        return None if row is None else to_close(row)

    async def close_file(self, ledger: str, before: date | str) -> bytes:
        """Reads the file of a close into memory. Its SHA-256 is the digest of that close. For a large one, use the command line."""
        return (await self.request("GET", f"/v1/ledgers/{segment(ledger)}/closes/{segment(to_time(before) or '')}")).body

    async def create_account(
        self, id: str, ledger: str, *, debits_must_not_exceed_credits: bool = False, credits_must_not_exceed_debits: bool = False,
        normal_side: Side | None = None, credit_limit: Amount | MinorUnits | None = None, code: int | None = None,
        metadata: Mapping[str, str] = {},
    ) -> Account:
        """Creates an account, or finds the existing one with the same fields. Its balance may go below zero by `credit_limit`."""
        if is_doubtful(credit_limit):
            check_amounts([credit_limit], await self._scale_of_ledger(ledger))
        body = present({
            "id": id, "ledger": ledger, "limits": limits_row(debits_must_not_exceed_credits, credits_must_not_exceed_debits),
            "normal_side": normal_side, **amount_field("credit_limit", credit_limit), "code": code, "metadata": dict(metadata),
        })
        return self._account(await self._caller.post("/v1/accounts", body, keyed()))

    async def account(
        self, id: str, *, at: Time | None = None, at_index: str | None = None, time_zone: Zone | None = None,
        by: Literal["date"] | None = None,
    ) -> Account:
        """Reads an account that must exist: as it is now, right before `at`, or after the log entry `at_index`.

        If `at` is a day, a transfer counts on its `date`.
        """
        query = report_query({"at": at, "at_index": at_index, "time_zone": time_zone, "by": by}, Moment)
        return self._account(await self._read(f"/v1/accounts/{segment(id)}", query))

    async def get_account(
        self, id: str, *, at: Time | None = None, at_index: str | None = None, time_zone: Zone | None = None,
        by: Literal["date"] | None = None,
    ) -> Account | None:
        """Reads an account as `account` does. Returns None if there is none."""
        query = report_query({"at": at, "at_index": at_index, "time_zone": time_zone, "by": by}, Moment)
        row = await self._find(f"/v1/accounts/{segment(id)}", "account_not_found", query)
        return None if row is None else self._account(row)

    async def accounts(self, *, limit: int | None = None, **options: Unpack[AccountFilter]) -> AsyncGenerator[Account, None]:
        """Lists accounts by id, or with `status` in the order of their creation."""
        async for page in self._caller.pages(Source("/v1/accounts", report_query(options, AccountFilter)), limit):
            # The scales are noted at once, because the history can change while the caller iterates.
            for account in [self._account(row) for row in page["data"]]:
                yield account

    async def account_page(self, *, limit: int | None = None, cursor: str | None = None, **options: Unpack[AccountFilter]) -> Page[Account]:
        """Reads one page of `accounts`. `cursor` is the `next_cursor` of the page before it."""
        page = await self._read("/v1/accounts", {**report_query(options, AccountFilter), "limit": limit, "cursor": cursor})
        return to_page(page, [self._account(row) for row in page["data"]])

    async def change_account(
        self, id: str, *, closed: bool | None = None, debits_must_not_exceed_credits: bool | None = None,
        credits_must_not_exceed_debits: bool | None = None, credit_limit: Amount | MinorUnits | None = None,
        metadata: Mapping[str, str | None] = {}, idempotency_key: str | None = None,
    ) -> Account:
        """Closes or reopens an account, adds a limit, or changes its credit limit or metadata. None removes a pair of the metadata.

        A limit cannot be removed. To add a second one, name both.
        """
        if is_doubtful(credit_limit):
            check_amounts([credit_limit], await self._certain_scale(Posting(id, id)))
        limits = (debits_must_not_exceed_credits, credits_must_not_exceed_debits)
        body = present({
            "closed": closed, "limits": None if limits == (None, None) else limits_row(*limits),
            **amount_field("credit_limit", credit_limit), "metadata": dict(metadata) or None,
        })
        return self._account((await self._caller.call("PATCH", f"/v1/accounts/{segment(id)}", body=body, headers=keyed(idempotency_key))).data)

    async def freeze_account(
        self, id: str, *, side: Literal["debits", "credits", "both"] = "both", idempotency_key: str | None = None,
    ) -> Account:
        """Stops the transfers, holds, captures and refunds on `side` of an account. This replaces an earlier freeze."""
        return await self._freeze(id, side, idempotency_key)

    async def unfreeze_account(self, id: str, *, idempotency_key: str | None = None) -> Account:
        """Ends the freeze of an account."""
        return await self._freeze(id, "none", idempotency_key)

    async def transfer(
        self, id: str, debit_account: str, credit_account: str, amount: Amount | MinorUnits | Available | Spendable | Owed, *,
        fee: Fee | None = None, splits: Sequence[Split] = (), force: bool = False, code: int | None = None, metadata: Mapping[str, str] = {},
    ) -> Transfer:
        """Posts a transfer, or finds the existing one with the same fields. `get_transaction` also shows its fee and splits."""
        posting = Posting(debit_account, credit_account, amount, code=code, fee=fee, splits=splits, force=force)
        return (await self._step(id, posting, metadata))[0]

    async def hold(
        self, id: str, debit_account: str, credit_account: str, amount: Amount | MinorUnits | Available | Spendable | Owed, *,
        expires_in: Duration | None = None, force: bool = False, code: int | None = None, metadata: Mapping[str, str] = {},
    ) -> Transfer:
        """Reserves an amount. With `expires_in`, the hold ends by itself after that time."""
        posting = Posting(debit_account, credit_account, amount, "hold", expires_in=expires_in, code=code, force=force)
        return (await self._step(id, posting, metadata))[0]

    async def adjust(
        self, id: str, of: str, *, change: Amount | MinorUnits | None = None, amount: Amount | MinorUnits | None = None,
        expires_in: Duration | None = None, force: bool = False, code: int | None = None, metadata: Mapping[str, str] = {},
    ) -> Transfer:
        """Changes the hold `of` by a signed `change` such as "-30.00", or to `amount`. At zero, it ends. `expires_in` replaces its end."""
        posting = Posting(amount=amount, kind="adjust", of=of, expires_in=expires_in, code=code, force=force, change=change)
        return (await self._step(id, posting, metadata))[0]

    async def capture(
        self, id: str, of: str, *, amount: Amount | MinorUnits | None = None, keep: bool = False, excess: bool = False, fee: Fee | None = None,
        splits: Sequence[Split] = (), force: bool = False, code: int | None = None, metadata: Mapping[str, str] = {},
    ) -> Transaction:
        """Moves held money, by default all of it. The rest is released, unless `keep` is set. Each hold gets `fee` and `splits`.

        With `excess`, `amount` can be more than the hold has, also after its end. The rest moves by the rules of an ordinary transfer.
        """
        posting = Posting(amount=amount, kind="capture", of=of, keep=keep or None, code=code, fee=fee, splits=splits, force=force, excess=excess)
        return await self._step(id, posting, metadata)

    async def void(self, id: str, of: str, *, code: int | None = None, metadata: Mapping[str, str] = {}) -> Transaction:
        """Releases held money. Returns a transfer per posting of `of`."""
        return await self._step(id, Posting(kind="void", of=of, code=code), metadata)

    async def refund(
        self, id: str, of: str, *, amount: Amount | MinorUnits | None = None, keep_fee: bool = False, force: bool = False,
        reversal: bool | None = None, chargeback: Literal[False] | None = None, code: int | None = None, metadata: Mapping[str, str] = {},
    ) -> Transaction:
        """Moves money back, by default all that is left, with the same fraction of each split and, unless `keep_fee` is set, of the fee.

        If `of` is a refund, `reversal` must say whether it was wrong, so that its payment becomes refundable again. A forced refund needs
        `chargeback=False`, and so does the reversal of a wrong chargeback.
        """
        posting = Posting(
            amount=amount, kind="refund", of=of, code=code, keep_fee=keep_fee, force=force, reversal=reversal, chargeback=chargeback,
        )
        return await self._step(id, posting, metadata)

    async def chargeback(
        self, id: str, of: str, *, amount: Amount | MinorUnits | None = None, keep_fee: bool = False, bank_fee: BankFee | None = None,
        code: int | None = None, metadata: Mapping[str, str] = {},
    ) -> Transaction:
        """Lets a bank take the payment `of` back, whatever the payee has, and opens a dispute. The payee also pays `bank_fee`."""
        posting = Posting(amount=amount, kind="refund", of=of, code=code, keep_fee=keep_fee, chargeback=True, bank_fee=bank_fee)
        return await self._step(id, posting, metadata)

    async def win_dispute(
        self, id: str, of: str, *, amount: Amount | MinorUnits | None = None, code: int | None = None, metadata: Mapping[str, str] = {},
    ) -> Transaction:
        """Takes the chargeback `of` back, by default all of it. Its payment becomes refundable again, with its fee and splits."""
        return await self._step(id, Posting(amount=amount, kind="refund", of=of, code=code, dispute="won"), metadata)

    async def lose_dispute(self, chargeback: str) -> Transaction:
        """Ends the dispute about a chargeback as lost. No money moves."""
        return await self._write("PUT", f"/v1/transfers/{segment(chargeback)}/dispute", chargeback, {"dispute": "lost"})

    async def transaction(self, id: str, postings: Sequence[Posting], *, metadata: Mapping[str, str] = {}) -> Transaction:
        """Posts all postings or none."""
        return await self._post("/v1/transactions", id, list(postings), lambda rows: {"postings": rows, "metadata": dict(metadata)})

    async def transfer_batch(self, transfers: Iterable[NewTransfer], *, idempotency_key: str | None = None) -> list[BatchResult]:
        """Posts transfers in order, in one request. The refusal of a row is a result, not an error."""
        transfers = list(transfers)
        rows = [{"id": new.id, **posting_row(new.posting), "metadata": dict(new.metadata), "linked": new.linked} for new in transfers]
        await self._check_doubtful([new.posting for new in transfers])
        return await self._batch("/v1/transfers/batch", {"transfers": rows}, idempotency_key)

    async def transaction_batch(self, transactions: Iterable[NewTransaction], *, idempotency_key: str | None = None) -> list[BatchResult]:
        """Posts transactions in order, in one request. The refusal of one of them is a result, not an error."""
        transactions = list(transactions)
        rows = [{"id": new.id, "postings": list(map(posting_row, new.postings)), "metadata": dict(new.metadata)} for new in transactions]
        await self._check_doubtful([posting for new in transactions for posting in new.postings])
        return await self._batch("/v1/transactions/batch", {"transactions": rows}, idempotency_key)

    async def change_transfer(self, id: str, *, metadata: Mapping[str, str | None], idempotency_key: str | None = None) -> Transfer:
        """Changes the metadata of a transfer. None removes a pair."""
        return (await self._write("PATCH", f"/v1/transfers/{segment(id)}", id, {"metadata": dict(metadata)}, keyed(idempotency_key)))[0]

    async def change_transaction(self, id: str, *, metadata: Mapping[str, str | None], idempotency_key: str | None = None) -> Transaction:
        """Changes the metadata of all postings. None removes a pair."""
        return await self._write("PATCH", f"/v1/transactions/{segment(id)}", id, {"metadata": dict(metadata)}, keyed(idempotency_key))

    async def get_transfer(self, id: str) -> Transfer | None:
        """Reads a posted or refused transfer, or a hold as it is now. Returns None if there is none."""
        row = await self._find(f"/v1/transfers/{segment(id)}", "transfer_not_found")
        return None if row is None else await self._transfer(row)

    async def get_transaction(self, id: str) -> Transaction | None:
        """Reads all postings of a transaction. Returns None if there is none."""
        data = await self._find(f"/v1/transactions/{segment(id)}", "transfer_not_found")
        return None if data is None else await self._transaction(data)

    async def transfers(
        self, account: str | None = None, *, limit: int | None = None, **options: Unpack[TransferFilter],
    ) -> AsyncGenerator[Transfer, None]:
        """Lists the transfers that moved money. `kind`, `status` and `metadata` also find holds, adjustments and voids."""
        async for page in self._caller.pages(transfer_list(account, options), limit):
            for row in page["data"]:
                yield await self._transfer(row)

    async def transfer_page(
        self, account: str | None = None, *, limit: int | None = None, cursor: str | None = None, **options: Unpack[TransferFilter],
    ) -> Page[Transfer]:
        """Reads one page of `transfers`. `cursor` is the `next_cursor` of the page before it."""
        page = await self._caller.page(transfer_list(account, options), limit, cursor)
        return to_page(page, [await self._transfer(row) for row in page["data"]])

    async def transactions(
        self, account: str | None = None, *, limit: int | None = None, **options: Unpack[TransactionFilter],
    ) -> AsyncGenerator[Transaction, None]:
        """Lists each transaction or single transfer of which a posting matches, also holds, adjustments, voids and refusals."""
        async for page in self._caller.pages(transaction_list(account, options), limit):
            for row in page["data"]:
                yield await self._transaction(row)

    async def transaction_page(
        self, account: str | None = None, *, limit: int | None = None, cursor: str | None = None, **options: Unpack[TransactionFilter],
    ) -> Page[Transaction]:
        """Reads one page of `transactions`. `cursor` is the `next_cursor` of the page before it."""
        page = await self._caller.page(transaction_list(account, options), limit, cursor)
        return to_page(page, [await self._transaction(row) for row in page["data"]])

    async def steps(self, id: str) -> AsyncGenerator[Transfer, None]:
        """Lists the whole payment to which a transfer belongs, the oldest step first: hold, adjustments, captures, fees, void and refunds."""
        async for page in self._caller.pages(Source(f"/v1/transfers/{segment(id)}/steps")):
            for row in page["data"]:
                yield await self._transfer(row)

    async def account_history(self, id: str, *, newest_first: bool = False, limit: int | None = None) -> AsyncGenerator[Fact, None]:
        """Lists the creation of an account, and each change of its limits, its freeze, its metadata and whether it is closed."""
        async for page in self._caller.pages(history_list("accounts", id, newest_first), limit):
            for row in page["data"]:
                yield to_fact(row)

    async def payment_history(self, id: str, *, newest_first: bool = False, limit: int | None = None) -> AsyncGenerator[Fact, None]:
        """Lists the steps of a payment as they were posted, the expiries of its holds, and each change of metadata or of a dispute."""
        async for page in self._caller.pages(history_list("transfers", id, newest_first), limit):
            for row in page["data"]:
                yield to_fact(row)

    async def statement(self, account: str, **period: Unpack[StatementFilter]) -> AsyncGenerator[StatementLine, None]:
        """Lists the opening balance, each transfer and the closing balance."""
        async for page in self._caller.pages(Source(f"/v1/accounts/{segment(account)}/statement", report_query(period, StatementFilter))):
            for row in page["data"]:
                debit, credit = (None if row.get(side) is None else Decimal(row[side]) for side in ("debit", "credit"))
                yield StatementLine(
                    row["type"], row["id"], row["time"], row["other_account"], debit, credit, Decimal(row["balance"]), row.get("date"),
                    row.get("metadata") or {},
                )

    async def feed(
        self, *, ledger: str | None = None, author: str | None = None, since: Time | None = None, closes: bool = False,
        digests: bool = False,
    ) -> AsyncGenerator[Event, None]:
        """Follows the changes of one ledger or of all. `since` is the id of an event, a time, or "0" for all changes.

        An id from before a restore is refused with the code `history_changed`. Compare what you have received with the books then.

        `closes` adds the events of the kinds `close` and `time_zone`, which can change the dates of earlier transfers. `digests` adds
        those of the kind `digest`.
        """
        if is_day(start := to_time(since)):
            raise ValueError(f"the feed begins at a moment, and not on a day: write a time such as {start}T00:00:00Z")
        headers = {"prefer": "changes" + (",closes" if closes else "") + (",digests" if digests else "")}
        async for id, kind, sent in self._caller.events("/v1/feed", {"ledger": ledger, "author": author}, start, headers):
            if kind != "progress":
                data, fact = sent["data"], to_fact({**sent, "kind": kind})
                transfer = await self._transfer(data) if data.get("id") and "amount" in data else None
                if transfer and transfer.asset:
                    # A node of 0.1.7 does not send it.
                    data.setdefault("decimal_amount", f"{transfer.amount:f}")
                yield Event(id, kind, transfer, data, fact)

    async def get(self, key: str, *, at_index: str | None = None) -> Entry | None:
        """Reads a key as it is now, or after the log entry `at_index`. Returns None if it does not exist."""
        row = await self._find(f"/v1/kv/{segment(key)}", "key_not_found", {"at_index": at_index})
        return None if row is None else to_entry(row)

    async def put(
        self, key: str, value: str | bytes, *, if_tag: str | None = None, if_absent: bool = False, ttl: Duration | None = None,
        lease: str | None = None, idempotency_key: str | None = None,
    ) -> str:
        """Writes a key and returns its new tag. The key is deleted after `ttl`, or with the lease whose id is `lease`."""
        headers = {**keyed(idempotency_key), **condition(if_tag), **({"if-none-match": "*"} if if_absent else {})}
        answer = await self._caller.call("PUT", f"/v1/kv/{segment(key)}", {"ttl": to_duration(ttl), "lease": lease}, to_bytes(value), headers)
        return str(answer.data["mod_index"])

    async def delete(self, key: str, *, if_tag: str | None = None, missing_ok: bool = False, idempotency_key: str | None = None) -> None:
        """Deletes a key. A missing key is refused with `key_not_found`, unless `missing_ok` is set."""
        try:
            await self._caller.call("DELETE", f"/v1/kv/{segment(key)}", headers={**keyed(idempotency_key), **condition(if_tag)})
        except Refused as refusal:
            if not (missing_ok and refusal.code == "key_not_found"):
                raise

    async def keys(self, prefix: str, *, at_index: str | None = None) -> Listing:
        """Reads all keys that begin with `prefix`, and the position from which a watch continues."""
        pages = [page async for page in self._caller.pages(Source("/v1/kv", {"prefix": prefix, "at_index": at_index}))]
        entries = [to_entry(row) for page in pages for row in page["data"]]
        return Listing(entries, at_index or pages[0]["index"], watch_since(pages[0]))

    async def entries(self, prefix: str, *, at_index: str | None = None, limit: int | None = None) -> AsyncGenerator[Entry, None]:
        """Lists the keys that begin with `prefix`, with only one page in memory."""
        async for page in self._caller.pages(Source("/v1/kv", {"prefix": prefix, "at_index": at_index}), limit):
            for row in page["data"]:
                yield to_entry(row)

    async def key_history(self, key: str, *, limit: int | None = None) -> KeyHistory:
        """Reads the last changes of a key, by default 100."""
        data = await self._read(f"/v1/kv-history/{segment(key)}", {"limit": limit})
        changes = [to_change(row["id"], row["event"], row["data"], row.get("time"), row.get("author")) for row in data["events"]]
        return KeyHistory(changes, data["since"])

    async def key_transaction(
        self, *, compare: Iterable[Comparison] = (), success: Iterable[Operation] = (), failure: Iterable[Operation] = (),
        idempotency_key: str | None = None,
    ) -> KeyTransaction:
        """Executes `success` if all conditions hold, and `failure` otherwise, in one step."""
        body = {
            "compare": list(map(comparison_row, compare)),
            "success": list(map(operation_row, success)),
            "failure": list(map(operation_row, failure)),
        }
        return to_key_transaction((await self._caller.call("POST", "/v1/kv-txn", body=body, headers=keyed(idempotency_key))).data)

    async def raise_revision(self, at_least: int) -> int:
        """Raises the revision of the keys, compacts all earlier ones, and returns the revision. This cannot be undone."""
        return int((await self._caller.call("PUT", "/v1/kv-revision", body={"at_least": str(at_least)})).data["revision"])

    async def create_lease(self, ttl: Duration, *, idempotency_key: str | None = None) -> Lease:
        """Creates a lease, which the program must renew within `ttl`."""
        return to_lease((await self._caller.call("POST", "/v1/leases", body={"ttl": to_duration(ttl)}, headers=keyed(idempotency_key))).data)

    async def get_lease(self, id: str) -> Lease | None:
        """Reads a lease with its keys. Returns None if it has ended."""
        row = await self._find(f"/v1/leases/{segment(id)}", "lease_not_found")
        return None if row is None else to_lease(row)

    async def renew_lease(self, id: str) -> Lease:
        """Lets the time to live begin again."""
        return to_lease((await self._caller.call("POST", f"/v1/leases/{segment(id)}/renew")).data)

    async def revoke_lease(self, id: str, *, idempotency_key: str | None = None) -> None:
        """Ends a lease and deletes its keys."""
        await self._caller.call("DELETE", f"/v1/leases/{segment(id)}", headers=keyed(idempotency_key))

    async def get_stored_result(self, idempotency_key: str) -> Json | None:
        """Reads what the cluster remembers of the write with this key, as the API has it. Returns None if there is nothing."""
        return await self._find(f"/v1/idempotency/{segment(idempotency_key)}", "idempotency_key_not_found")

    async def watch(self, prefix: str, *, since: str | None = None) -> AsyncGenerator[Change, None]:
        """Follows the keys that begin with `prefix`. `since` is the id of a change or the `since` of a listing.

        A position from before a restore is refused with the code `history_changed`. List the keys again then.
        """
        async for id, kind, data in self._caller.events("/v1/kv-watch", {"prefix": prefix}, since):
            if kind in ("put", "delete"):
                yield to_change(id, kind, data)

    def lock(self, name: str, *, ttl: Duration = 10) -> AsyncContextManager[Lock]:
        """Waits for a lock and holds it during the block. Leaving the block raises `LockLost` if the lock was lost."""
        return locked(self._caller, name, ttl)

    async def _read(self, path: str, query: Mapping[str, object]) -> Json:
        return (await self._caller.call("GET", path, query)).data

    async def _find(self, path: str, absent: str, query: Mapping[str, object] = {}) -> Json | None:
        try:
            return await self._read(path, query)
        except Refused as refusal:
            if refusal.code != absent:
                raise
            return None

    async def _freeze(self, id: str, side: str, idempotency_key: str | None) -> Account:
        path = f"/v1/accounts/{segment(id)}/freeze"
        return self._account((await self._caller.call("PUT", path, body={"frozen": side}, headers=keyed(idempotency_key))).data)

    def _account(self, row: Json) -> Account:
        unit, history = unit_of(row), self._caller.history
        if len(self._units) > UNITS_MAX:
            self._units.clear()
        self._units[history, "account", row["id"]] = self._units[history, "ledger", row["ledger"]] = unit
        return to_account(row)

    def _known_unit(self, row: Json) -> Unit | None:
        find, history = self._units.get, self._caller.history
        of_ledger = find((history, "ledger", row.get("ledger", "")))
        return of_ledger or find((history, "account", row["debit_account"])) or find((history, "account", row["credit_account"]))

    async def _unit(self, row: Json, level: Level) -> Unit:
        """Returns the unit of a transfer. It asks for accounts, because a token with a prefix cannot read ledgers."""
        while (unit := self._known_unit(row)) is None:
            try:
                account = await self._account_for_unit(row, row["credit_account"], level)
            except Refused as refusal:
                # One account is enough. The other one may be missing, or hidden from the token.
                if refusal.problem.get("status") not in (403, 404):
                    raise
                account = await self._account_for_unit(row, row["debit_account"], level)
            if account is not None:
                self._account(account)
                return unit_of(account)
        return unit

    async def _account_for_unit(self, row: Json, id: str, level: Level) -> Json | None:
        # In the first burst of a client, each call would otherwise read the same account.
        return await self._caller.read_unless(lambda: self._known_unit(row), f"/v1/accounts/{segment(id)}", {"consistency": level})

    async def _transfer(self, row: Json, created: bool = False) -> Transfer:
        try:
            unit = await self._unit(row, self._caller.level)
        except Refused as refusal:
            # A list of refusals must not end at a transfer between two unknown accounts.
            if row["status"] != "refused" or refusal.problem.get("status") not in (403, 404):
                raise
            unit = Unit(None, 0)
        return to_transfer(row, unit, created)

    async def _transaction(self, data: Json, created: bool = False) -> Transaction:
        transaction = Transaction()
        for row in data.get("postings", [data]):
            unit = self._known_unit(row)
            transaction.append(to_transfer(row, unit, created) if unit else await self._transfer(row, created))
        transaction.skipped = to_skipped(data)
        return transaction

    async def _step(self, id: str, posting: Posting, metadata: Mapping[str, str]) -> Transaction:
        if posting.fee is not None or posting.splits:
            return await self.transaction(id, [posting], metadata=metadata)
        return await self._post("/v1/transfers", id, [posting], lambda rows: {**rows[0], "metadata": dict(metadata)})

    async def _post(self, path: str, id: str, postings: list[Posting], body: Callable[[list[Json]], Json]) -> Transaction:
        """Leaves decimals to the node. If it refuses a surplus decimal place, that is an invalid argument."""
        rows = list(map(posting_row, postings))
        await self._check_doubtful(postings)
        for posting in postings:
            if posting.of is None and posting.amount is not None and not self._known_unit(vars(posting)):
                # The result needs this unit. After the write, a failed read would turn a success into `Unknown`.
                await self._certain_scale(posting)
        try:
            return await self._written(id, await self._caller.post(path, {"id": id, **body(rows)}))
        except Refused as refusal:
            if is_about_amount(refusal):
                for posting in postings:
                    if amounts := amounts_of(posting):
                        check_amounts(amounts, await self._certain_scale(posting))
            raise

    async def _check_doubtful(self, postings: list[Posting]) -> None:
        """Refuses amounts such as "12" before anything is sent, unless their ledger leaves no doubt about them."""
        if not (doubtful := [posting for posting in postings if any(map(is_doubtful, amounts_of(posting)))]):
            return
        uses = Counter(account for posting in doubtful for account in (posting.debit_account, posting.credit_account))
        for posting in doubtful:
            amounts = amounts_of(posting)
            # The credit account is read first. In a payroll, one read of the payer serves all rows.
            if posting.of is None and uses[posting.debit_account] > uses[posting.credit_account]:
                posting = Posting(posting.credit_account, posting.debit_account)
            check_amounts(amounts, await self._certain_scale(posting))

    async def _certain_scale(self, posting: Posting) -> int | None:
        """Returns None if the scale depends on the posting that the node chooses for `of`, or if the token may not read it."""
        try:
            rows = [vars(posting)] if posting.of is None else await self._candidates(posting.of)
            # A follower may not know a new account yet.
            scales = {(await self._unit(row, "leader")).scale for row in rows}
        except Refused as refusal:
            # The write gets the refusal that names the scope which it needs, or what is wrong with an id.
            if refusal.problem.get("status") not in (400, 403):
                raise
            return None
        return scales.pop() if len(scales) == 1 else None

    async def _scale_of_ledger(self, id: str) -> int | None:
        """Returns None if the token may not read it."""
        if unit := self._units.get((self._caller.history, "ledger", id)):
            return unit.scale
        try:
            return to_ledger(await self._read(f"/v1/ledgers/{segment(id)}", {"consistency": "leader"})).scale
        except Refused as refusal:
            if refusal.problem.get("status") != 403:
                raise
            return None

    async def _candidates(self, of: str) -> list[Json]:
        """Reads all transfers that `of` can stand for."""
        query, (id, _, part) = {"consistency": "leader"}, of.partition("/")
        part = part.removesuffix(".all")
        whole = None if part.isdigit() else await self._find(f"/v1/transactions/{segment(id)}", "transfer_not_found", query)
        if whole is None:
            return [await self._read(f"/v1/transfers/{segment(f'{id}/{part}' if part.isdigit() else id)}", query)]
        postings = [row for row in whole["postings"] if row.get("kind") not in ("void", "adjust")]
        return [row for row in postings if row.get("name") == part] or postings

    async def _write(self, method: str, path: str, id: str, body: Json, headers: Mapping[str, str] = {}) -> Transaction:
        return await self._written(id, (await self._caller.call(method, path, body=body, headers=headers)).data, headers.get("idempotency-key"))

    async def _written(self, id: str, data: Json, idempotency_key: str | None = None) -> Transaction:
        try:
            return await self._transaction(data, data.get("result") == "created")
        except (Error, KeyError) as error:
            # The error of a read would tell the caller that nothing was written.
            raise Unknown(f"a node has accepted {id}, but its answer cannot be read: {error}", idempotency_key) from error

    async def _batch(self, path: str, body: Json, idempotency_key: str | None) -> list[BatchResult]:
        # Not every refusal of a row is remembered. Without the key, a delayed attempt could still post such a row.
        data = (await self._caller.call("POST", path, {"on_refusal": "result"}, body, keyed(idempotency_key))).data
        return [to_batch_result(row) for row in data["results"]]


def limits_row(debits_must_not_exceed_credits: bool | None, credits_must_not_exceed_debits: bool | None) -> Json:
    limits = {"debits_must_not_exceed_credits": debits_must_not_exceed_credits, "credits_must_not_exceed_debits": credits_must_not_exceed_debits}
    return present(limits)


def condition(tag: str | None) -> dict[str, str]:
    return {} if tag is None else {"if-match": f'"{tag}"'}
