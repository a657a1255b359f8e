"""The requests of the client."""

from __future__ import annotations

from decimal import Decimal
from typing import AsyncContextManager, AsyncGenerator, Mapping, Sequence

from ._call import Caller, Error, Json, Level, Refused, Unknown, keyed, segment
from ._lock import Lock, locked
from ._records import Account, Amount, Change, Entry, Event, Listing, Posting, StatementLine, Transfer
from ._records import to_decimal, to_duration, to_entry, to_minor

SCALES_MAX = 10_000


class AsyncClient:
    """A client for asyncio; see `connect_async`. A call raises `Refused`, `Unavailable` or `Unknown` if it fails."""

    def __init__(self, caller: Caller) -> None:
        self._caller = caller
        # The decimal places of accounts and ledgers. They can differ only in another history of the cluster.
        self._scales: dict[tuple[str, str, str], int] = {}

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the connections."""
        await self._caller.io.close()

    @property
    def session(self) -> str | None:
        """The newest state that this client has seen. Another client continues from it with `session=`."""
        return self._caller.session

    async def create_ledger(self, id: str, asset: str, scale: int) -> None:
        """Creates a ledger whose amounts have `scale` decimal places, unless it exists with the same fields."""
        await self._caller.call("POST", "/v1/ledgers", body={"id": id, "asset": asset, "scale": scale}, headers=keyed())

    async def create_account(
        self, id: str, ledger: str, *, debits_must_not_exceed_credits: bool = False, credits_must_not_exceed_debits: bool = False,
        code: int | None = None, metadata: Mapping[str, str] = {},
    ) -> Account:
        """Creates an account, or finds the existing one with the same fields."""
        limits = {
            "debits_must_not_exceed_credits": debits_must_not_exceed_credits,
            "credits_must_not_exceed_debits": credits_must_not_exceed_debits,
        }
        body = {"id": id, "ledger": ledger, "limits": limits, "code": code, "metadata": dict(metadata)}
        return self._account((await self._caller.call("POST", "/v1/accounts", body=body, headers=keyed())).data)

    async def account(self, id: str, *, at: str | None = None) -> Account:
        """Reads an account as it is now, or as it was right before the time or date `at`."""
        return self._account((await self._caller.call("GET", f"/v1/accounts/{segment(id)}", {"at": at})).data)

    async def transfer(
        self, id: str, debit_account: str, credit_account: str, amount: Amount, *, code: int | None = None,
        metadata: Mapping[str, str] = {},
    ) -> Transfer:
        """Posts a transfer, or finds the existing one with the same fields."""
        return (await self._step(id, Posting(debit_account, credit_account, amount, code=code), metadata))[0]

    async def hold(
        self, id: str, debit_account: str, credit_account: str, amount: Amount, *, expires_in: int | None = None,
        code: int | None = None, metadata: Mapping[str, str] = {},
    ) -> Transfer:
        """Reserves an amount. With `expires_in`, the hold ends by itself after so many seconds."""
        return (await self._step(id, Posting(debit_account, credit_account, amount, "hold", expires_in=expires_in, code=code), metadata))[0]

    async def capture(
        self, id: str, of: str, *, amount: Amount | None = None, keep: bool = False, metadata: Mapping[str, str] = {},
    ) -> list[Transfer]:
        """Moves held money, by default all of it. The rest is released, unless `keep` is set. Returns a transfer per posting of `of`."""
        return await self._step(id, Posting(amount=amount, kind="capture", of=of, keep=keep or None), metadata)

    async def void(self, id: str, of: str, *, metadata: Mapping[str, str] = {}) -> list[Transfer]:
        """Releases held money. Returns a transfer per posting of `of`."""
        return await self._step(id, Posting(kind="void", of=of), metadata)

    async def refund(self, id: str, of: str, *, amount: Amount | None = None, metadata: Mapping[str, str] = {}) -> list[Transfer]:
        """Moves money back, by default all that is left. Returns a transfer per posting of `of`."""
        return await self._step(id, Posting(amount=amount, kind="refund", of=of), metadata)

    async def transaction(self, id: str, postings: Sequence[Posting], *, metadata: Mapping[str, str] = {}) -> list[Transfer]:
        """Posts all postings or none."""
        rows = [await self._posting(posting) for posting in postings]
        return await self._post("/v1/transactions", {"id": id, "postings": rows, "metadata": dict(metadata)})

    async def get_transfer(self, id: str) -> Transfer | None:
        """Reads a posted or refused transfer, or a hold as it is now. Returns None if there is none."""
        row = await self._find(f"/v1/transfers/{segment(id)}", "transfer_not_found")
        return None if row is None else await self._transfer(row)

    async def transfers(self, account: str, *, since: str | None = None, until: str | None = None) -> AsyncGenerator[Transfer, None]:
        """Lists the transfers that moved money of an account, from the time or date `since` to right before `until`."""
        async for page in self._caller.pages(f"/v1/accounts/{segment(account)}/transfers", {"from": since, "to": until}):
            for row in page["data"]:
                yield await self._transfer(row)

    async def statement(self, account: str, *, since: str | None = None, until: str | None = None) -> AsyncGenerator[StatementLine, None]:
        """Lists the opening balance, each transfer and the closing balance. The times are those of `transfers`."""
        async for page in self._caller.pages(f"/v1/accounts/{segment(account)}/statement", {"from": since, "to": until}):
            for row in page["data"]:
                debit, credit = (None if row.get(side) is None else Decimal(row[side]) for side in ("debit", "credit"))
                yield StatementLine(row["type"], row["id"], row["time"], row["other_account"], debit, credit, Decimal(row["balance"]))

    async def feed(self, *, ledger: str | None = None, since: str | None = None) -> AsyncGenerator[Event, None]:
        """Follows the changes of one ledger or of all. `since` is the id of an event, a time, or "0" for all changes."""
        async for id, kind, data in self._caller.events("/v1/feed", {"ledger": ledger}, since):
            if kind != "progress":
                yield Event(id, kind, await self._transfer(data) if data.get("id") and "amount" in data else None, data)

    async def get(self, key: str) -> Entry | None:
        """Reads a key. Returns None if it does not exist."""
        row = await self._find(f"/v1/kv/{segment(key)}", "key_not_found")
        return None if row is None else to_entry(row)

    async def put(
        self, key: str, value: str | bytes, *, if_tag: str | None = None, if_absent: bool = False, ttl: int | None = None,
        idempotency_key: str | None = None,
    ) -> str:
        """Writes a key and returns its new tag. With `ttl`, the key is deleted after so many seconds."""
        if not isinstance(value, (str, bytes)):
            raise ValueError(f"a value must be a string or bytes, not {type(value).__name__}")
        headers = {**keyed(idempotency_key), **condition(if_tag), **({"if-none-match": "*"} if if_absent else {})}
        body = value.encode() if isinstance(value, str) else value
        answer = await self._caller.call("PUT", f"/v1/kv/{segment(key)}", {"ttl": to_duration(ttl)}, body, headers)
        return str(answer.data["mod_index"])

    async def delete(self, key: str, *, if_tag: str | None = None, idempotency_key: str | None = None) -> None:
        """Deletes a key. A missing key is refused with `key_not_found`."""
        await self._caller.call("DELETE", f"/v1/kv/{segment(key)}", headers={**keyed(idempotency_key), **condition(if_tag)})

    async def keys(self, prefix: str) -> Listing:
        """Reads all keys that begin with `prefix`."""
        pages = [page async for page in self._caller.pages("/v1/kv", {"prefix": prefix})]
        return Listing([to_entry(row) for page in pages for row in page["data"]], pages[0]["index"])

    async def watch(self, prefix: str, *, since: str | None = None) -> AsyncGenerator[Change, None]:
        """Follows the keys that begin with `prefix`. `since` is the id of a change or the index of a listing."""
        async for id, kind, data in self._caller.events("/v1/kv-watch", {"prefix": prefix}, since):
            if kind in ("put", "delete"):
                yield Change(id, data["key"], to_entry(data) if kind == "put" else None)

    def lock(self, name: str, *, ttl: int = 10) -> AsyncContextManager[Lock]:
        """Waits for a lock and holds it during the block. Leaving the block raises `LockLost` if the lock was lost."""
        return locked(self._caller, name, ttl)

    async def _find(self, path: str, absent: str) -> Json | None:
        try:
            return (await self._caller.call("GET", path)).data
        except Refused as refusal:
            if refusal.code != absent:
                raise
            return None

    def _account(self, row: Json) -> Account:
        sums, history = row["balance"], self._caller.history
        scale = len(sums["display"].partition(".")[2])
        if len(self._scales) > SCALES_MAX:
            self._scales.clear()
        self._scales[history, "account", row["id"]] = self._scales[history, "ledger", row["ledger"]] = scale
        available = None if row["available"] is None else to_decimal(row["available"], scale)
        return Account(
            row["id"], row["ledger"], sums["asset"], Decimal(sums["display"]), available, row["closed"], row["code"], row["metadata"]
        )

    async def _scale(self, row: Json, level: Level) -> int:
        """Returns the decimal places of a transfer. It asks for accounts, because a token with a prefix cannot read ledgers."""
        debit, credit, history = row["debit_account"], row["credit_account"], self._caller.history
        for kind, name in (("ledger", row.get("ledger", "")), ("account", debit), ("account", credit)):
            if (scale := self._scales.get((history, kind, name))) is not None:
                return scale
        try:
            answer = await self._caller.call("GET", f"/v1/accounts/{segment(credit)}", {"consistency": level})
        except Refused as refusal:
            # One account is enough. The other one may be missing, or hidden from the token.
            if refusal.problem.get("status") not in (403, 404):
                raise
            answer = await self._caller.call("GET", f"/v1/accounts/{segment(debit)}", {"consistency": level})
        self._account(answer.data)
        return len(answer.data["balance"]["display"].partition(".")[2])

    async def _transfer(self, row: Json, created: bool = False) -> Transfer:
        scale = await self._scale(row, self._caller.level)
        remaining = to_decimal(row["remaining"], scale) if "remaining" in row else None
        return Transfer(
            row["id"], row.get("kind", "transfer"), row["status"], row["debit_account"], row["credit_account"],
            to_decimal(row["amount"], scale), remaining, row.get("of"), row["code"], row["metadata"] or {}, row["created_at"], created,
        )

    async def _posting(self, posting: Posting) -> Json:
        row = {**vars(posting), "expires_in": to_duration(posting.expires_in)}
        if posting.amount is not None:
            # A follower may not know a new account or transfer yet.
            source = row
            if posting.of is not None:
                source = (await self._caller.call("GET", f"/v1/transfers/{segment(posting.of)}", {"consistency": "leader"})).data
            row["amount"] = to_minor(posting.amount, await self._scale(source, "leader"))
        return {name: value for name, value in row.items() if value is not None}

    async def _step(self, id: str, posting: Posting, metadata: Mapping[str, str]) -> list[Transfer]:
        return await self._post("/v1/transfers", {"id": id, **await self._posting(posting), "metadata": dict(metadata)})

    async def _post(self, path: str, body: Json) -> list[Transfer]:
        data = (await self._caller.call("POST", path, body=body)).data
        try:
            return [await self._transfer(row, data["result"] == "created") for row in data.get("postings", [data])]
        except (Error, KeyError) as error:
            # The error of a read would tell the caller that nothing was posted.
            raise Unknown(f"a node has accepted {body['id']}, but its answer cannot be read: {error}") from error


def condition(tag: str | None) -> dict[str, str]:
    return {} if tag is None else {"if-match": f'"{tag}"'}
