// The requests of the client.

import {
  type Amount, type Available, type MinorUnits, type Owed, type Spendable, amountText, checkAmounts, isDoubtful, minorText,
} from "./amounts.js";
import { type Caller, type Level, type Query, keyed, only, segment, sleep } from "./call.js";
import { Refused, Unknown } from "./errors.js";
import type { AccountFilter, Moment, StatementFilter, TransactionFilter, TransferFilter, TurnoverFilter } from "./filters.js";
import { accountQuery, momentQuery, periodQuery, transactionList, transferList, turnoverQuery } from "./filters.js";
import { type Fact, type HistoryOptions, historyList, toFact } from "./history.js";
import type { Json } from "./json.js";
import { type Comparison, type KeyTransaction, type Operation, comparisonRow, operationRow, toKeyTransaction } from "./key-transactions.js";
import { type Lock, locked } from "./lock.js";
import { amountsOf, isAboutAmount, postingRow, toSkipped } from "./postings.js";
import type {
  Account, BatchResult, Change, Entry, Event, KeyHistory, Lease, Ledger, LedgerClose, Listing, Metadata, NewPosting, NewTransaction,
  NewTransfer, Page, Response, Side, StatementLine, Sums, Transaction, Transfer, TrialBalance, Turnover, Unit,
} from "./records.js";
import {
  toAccount, toBytes, toChange, toClose, toEntry, toLease, toLedger, toPage, toSums, toTransfer, toTrialBalance, toTurnover, unitOf,
} from "./records.js";
import { type Duration, type Time, isDay, toDuration, toSeconds, toTime } from "./times.js";

const UNITS_MAX = 10_000;
/** Milliseconds between two requests for a close. The node waits too, before it answers that the close is not complete. */
const CLOSE_PAUSE = 100;

type Described = { metadata?: Metadata };
/** Without `amount`, a step takes all that is left. */
type Step = Described & Pick<NewPosting, "code"> & { amount?: Amount | MinorUnits };
/** `signal` ends the iteration with its reason. */
type Following<Start = string> = { since?: Start; signal?: AbortSignal };
type Keyed = { idempotencyKey?: string };
type Conditional = Keyed & { ifTag?: string };
/** Null removes a pair. */
type MetadataChange = Keyed & { metadata: Record<string, string | null> };
type Limits = { debitsMustNotExceedCredits?: boolean; creditsMustNotExceedDebits?: boolean; creditLimit?: Amount | MinorUnits };
/** The greatest number of rows. */
type Limited = { limit?: number };
/** `cursor` is the `nextCursor` of the page before. */
type Paged = Limited & { cursor?: string | null };
/** Shows keys as they were after this log entry. */
type AtIndex = { atIndex?: string };

const condition = (tag?: string): Record<string, string> => (tag === undefined ? {} : { "if-match": `"${tag}"` });

const newUnits = (history: string | undefined) => ({ history, ofAccount: new Map<string, Unit>(), ofLedger: new Map<string, Unit>() });

function limitFields({ debitsMustNotExceedCredits: debits, creditsMustNotExceedDebits: credits, creditLimit }: Limits): Json {
  const limits = (debits ?? credits) === undefined ? undefined : { debits_must_not_exceed_credits: debits, credits_must_not_exceed_debits: credits };
  return { limits, credit_limit: amountText(creditLimit), credit_limit_minor: minorText(creditLimit) };
}

function keyHeader({ idempotencyKey, ...rest }: Keyed): Record<string, string> {
  only(rest);
  return keyed(idempotencyKey);
}

/** A client; see `connect`. A call throws `Refused`, `Unavailable` or `Unknown` if it fails. */
export class Client {
  readonly #caller: Caller;
  /** The units of accounts and ledgers. They can differ only in another history of the cluster. */
  #units = newUnits(undefined);

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** The newest state that this client has seen. Another client continues from it with the option `session`. */
  get session(): string | undefined {
    return this.#caller.session;
  }

  /** Sends any request of the HTTP API. A write that may have arrived is sent again only if it is `repeatable`. */
  async request(
    method: string,
    path: string,
    options: { query?: Query; body?: Json | string | Uint8Array; headers?: Record<string, string>; repeatable?: boolean } = {},
  ): Promise<Response> {
    const { query, body, headers, repeatable, ...rest } = options;
    only(rest);
    const sent = typeof body === "string" || body instanceof Uint8Array ? toBytes(body) : body;
    const { reply, content } = await this.#caller.raw(method, path, { query, body: sent, headers, isRepeatable: repeatable });
    const json = () => JSON.parse(new TextDecoder().decode(content));
    // The transport can return a view of a larger buffer.
    return { status: reply.status, body: new Uint8Array(content), header: (name) => reply.header(name.toLowerCase()), json };
  }

  /**
   * Creates a ledger whose amounts have `scale` decimal places, unless it exists with the same fields.
   * Its days begin at midnight in `timeZone`. Without one, the dates of its transfers move when the ledger gets one.
   */
  async createLedger(id: string, asset: string, scale: number, { timeZone, ...rest }: { timeZone?: string } = {}): Promise<void> {
    only(rest);
    await this.#caller.call("POST", "/v1/ledgers", { body: { id, asset, scale, time_zone: timeZone }, headers: keyed() });
  }

  /** Gives a ledger without a time zone this one. This cannot be undone. */
  async setTimeZone(ledger: string, timeZone: string): Promise<void> {
    await this.#caller.call("PUT", `/v1/ledgers/${segment(ledger)}/time-zone`, { body: { time_zone: timeZone } });
  }

  /** Reads a ledger. Returns null if there is none. */
  async getLedger(id: string): Promise<Ledger | null> {
    const row = await this.#find(`/v1/ledgers/${segment(id)}`, "ledger_not_found");
    return row && toLedger(row);
  }

  /** Lists the ledgers by id. */
  async *ledgers({ limit, ...rest }: Limited = {}): AsyncGenerator<Ledger, void> {
    only(rest);
    for await (const row of this.#caller.rows({ path: "/v1/ledgers" }, limit)) yield toLedger(row);
  }

  /** Sums the debits and the credits of all accounts of a ledger. */
  async trialBalance(ledger: string, moment: Moment = {}): Promise<TrialBalance> {
    return toTrialBalance(await this.#read(`/v1/ledgers/${segment(ledger)}/trial-balance`, momentQuery(moment)));
  }

  /** Sums the accounts whose ids begin with `prefix`, with `depth` levels of groups. */
  async sums(ledger: string, prefix: string, { depth, ...moment }: Moment & { depth?: number } = {}): Promise<Sums> {
    return toSums(await this.#read(`/v1/ledgers/${segment(ledger)}/sums`, { prefix, depth, ...momentQuery(moment) }));
  }

  /** Sums the debits and credits of a period for the accounts whose ids begin with `prefix`, by groups and by codes. */
  async turnover(ledger: string, prefix: string, { depth, ...filter }: TurnoverFilter & { depth?: number } = {}): Promise<Turnover> {
    return toTurnover(await this.#read(`/v1/ledgers/${segment(ledger)}/turnover`, { prefix, depth, ...turnoverQuery(filter) }));
  }

  /** Closes all days before `before`, such as "2026-02-01", and waits until their sums and digest are stored. This cannot be undone. */
  async closeLedger(ledger: string, before: Time, { timeZone, ...rest }: { timeZone?: string } = {}): Promise<LedgerClose> {
    only(rest);
    const [path, body] = [`/v1/ledgers/${segment(ledger)}/close`, { before: toTime(before, "date"), time_zone: timeZone }];
    let row = await this.#caller.call("PUT", path, { body });
    try {
      // Only a repetition makes a new leader continue.
      while (!row.complete) {
        await sleep(CLOSE_PAUSE);
        row = await this.#caller.call("PUT", path, { body });
      }
    } catch (error) {
      // No repetition helps while a period file is missing.
      if (error instanceof Refused && error.code === "history_archived") throw error;
      throw new Unknown(`the days are closed, but their sums may not be stored: ${(error as Error).message}`);
    }
    return toClose(row);
  }

  /** Reads the last close of a ledger. Returns null if the ledger does not exist. */
  async getClose(ledger: string): Promise<LedgerClose | null> {
    const row = await this.#find(`/v1/ledgers/${segment(ledger)}/close`, "ledger_not_found");
    return row && toClose(row);
  }

  /** Reads the file of a close into memory. Its SHA-256 is the digest of that close. For a large one, use the command line. */
  async closeFile(ledger: string, before: Time): Promise<Uint8Array> {
    return (await this.request("GET", `/v1/ledgers/${segment(ledger)}/closes/${segment(toTime(before, "date") ?? "")}`)).body;
  }

  /** Creates an account, or finds the existing one with the same fields. Its balance may go below zero by `creditLimit`. */
  async createAccount(id: string, ledger: string, options: Described & Limits & { normalSide?: Side; code?: number } = {}): Promise<Account> {
    const { debitsMustNotExceedCredits, creditsMustNotExceedDebits, creditLimit, normalSide, code, metadata, ...rest } = options;
    only(rest);
    if (isDoubtful(creditLimit)) checkAmounts([creditLimit], await this.#scaleOfLedger(ledger));
    const limits = limitFields({ debitsMustNotExceedCredits, creditsMustNotExceedDebits, creditLimit });
    const body = { id, ledger, ...limits, normal_side: normalSide, code, metadata };
    return this.#account(await this.#caller.post("/v1/accounts", body, keyed()));
  }

  /** Reads an account that must exist, as it is now or as it was. */
  async account(id: string, moment: Moment = {}): Promise<Account> {
    return this.#account(await this.#read(`/v1/accounts/${segment(id)}`, momentQuery(moment)));
  }

  /** Reads an account as `account` does. Returns null if there is none. */
  async getAccount(id: string, moment: Moment = {}): Promise<Account | null> {
    const row = await this.#find(`/v1/accounts/${segment(id)}`, "account_not_found", momentQuery(moment));
    return row && this.#account(row);
  }

  /** Lists accounts by id, or with `status` in the order of their creation. */
  async *accounts({ limit, ...filter }: AccountFilter & Limited = {}): AsyncGenerator<Account, void> {
    for await (const page of this.#caller.pages({ path: "/v1/accounts", query: accountQuery(filter) }, limit)) yield* this.#accounts(page);
  }

  /** Reads one page of `accounts`. */
  async accountPage({ limit, cursor, ...filter }: AccountFilter & Paged = {}): Promise<Page<Account>> {
    const page = await this.#read("/v1/accounts", { ...accountQuery(filter), limit, cursor: cursor ?? undefined });
    return toPage(page, this.#accounts(page));
  }

  /** Closes or reopens an account, adds a limit, or changes its credit limit or metadata. To add a second limit, name both. */
  async changeAccount(id: string, change: Partial<MetadataChange> & Limits & { closed?: boolean }): Promise<Account> {
    const { closed, debitsMustNotExceedCredits, creditsMustNotExceedDebits, creditLimit, metadata, ...key } = change;
    if (isDoubtful(creditLimit)) checkAmounts([creditLimit], await this.#certainScale({ debitAccount: id, creditAccount: id }));
    const body = { closed, ...limitFields({ debitsMustNotExceedCredits, creditsMustNotExceedDebits, creditLimit }), metadata };
    return this.#account(await this.#caller.call("PATCH", `/v1/accounts/${segment(id)}`, { body, headers: keyHeader(key) }));
  }

  /** Stops the transfers, holds, captures and refunds on `side` of an account, by default on both. This replaces an earlier freeze. */
  freezeAccount(id: string, { side = "both", ...key }: Keyed & { side?: "debits" | "credits" | "both" } = {}): Promise<Account> {
    return this.#freeze(id, side, key);
  }

  /** Ends the freeze of an account. */
  unfreezeAccount(id: string, key: Keyed = {}): Promise<Account> {
    return this.#freeze(id, "none", key);
  }

  /** Posts a transfer, or finds the existing one with the same fields. `getTransaction` also shows its fee and splits. */
  async transfer(
    id: string,
    debitAccount: string,
    creditAccount: string,
    amount: Amount | MinorUnits | Available | Spendable | Owed,
    options: Described & Pick<NewPosting, "fee" | "splits" | "force" | "code"> = {},
  ): Promise<Transfer> {
    return (await this.#step(id, options, { debitAccount, creditAccount, amount }))[0]!;
  }

  /** Reserves an amount. With `expiresIn`, the hold ends by itself after that time. */
  async hold(
    id: string,
    debitAccount: string,
    creditAccount: string,
    amount: Amount | MinorUnits | Available | Spendable | Owed,
    options: Described & Pick<NewPosting, "expiresIn" | "force" | "code"> = {},
  ): Promise<Transfer> {
    return (await this.#step(id, options, { kind: "hold", debitAccount, creditAccount, amount }))[0]!;
  }

  /** Changes the hold `of` by a signed `change` such as "-30.00", or to `amount`. At zero, it ends. `expiresIn` replaces its end. */
  async adjust(id: string, of: string, options: Step & Pick<NewPosting, "change" | "expiresIn" | "force">): Promise<Transfer> {
    return (await this.#step(id, options, { kind: "adjust", of }))[0]!;
  }

  /**
   * Moves held money, by default all of it. The rest is released, unless `keep` is set. Each hold gets `fee` and `splits`.
   * With `excess`, `amount` can be more than the hold has, also after its end. The rest moves by the rules of an ordinary transfer.
   */
  capture(id: string, of: string, options: Step & Pick<NewPosting, "keep" | "excess" | "fee" | "splits" | "force"> = {}): Promise<Transaction> {
    return this.#step(id, options, { kind: "capture", of });
  }

  /** Releases held money. Returns a transfer per posting of `of`. */
  void(id: string, of: string, options: Omit<Step, "amount"> = {}): Promise<Transaction> {
    return this.#step(id, options, { kind: "void", of });
  }

  /**
   * Moves money back, by default all that is left, with the same fraction of each split and, unless `keepFee` is set, of the fee.
   * If `of` is a refund, `reversal` must say whether it was wrong, so that its payment becomes refundable again.
   * A forced refund needs `chargeback: false`, and so does the reversal of a wrong chargeback.
   */
  refund(
    id: string,
    of: string,
    options: Step & Pick<NewPosting, "keepFee" | "force" | "reversal"> & { chargeback?: false } = {},
  ): Promise<Transaction> {
    return this.#step(id, options, { kind: "refund", of });
  }

  /** Lets a bank take the payment `of` back, whatever the payee has, and opens a dispute. The payee also pays `bankFee`. */
  chargeback(id: string, of: string, options: Step & Pick<NewPosting, "keepFee" | "bankFee"> = {}): Promise<Transaction> {
    return this.#step(id, options, { kind: "refund", of, chargeback: true });
  }

  /** Takes the chargeback `of` back, by default all of it. Its payment becomes refundable again, with its fee and splits. */
  winDispute(id: string, of: string, options: Step = {}): Promise<Transaction> {
    return this.#step(id, options, { kind: "refund", of, dispute: "won" });
  }

  /** Ends the dispute about a chargeback as lost. No money moves. */
  loseDispute(chargeback: string): Promise<Transaction> {
    return this.#write("PUT", `/v1/transfers/${segment(chargeback)}/dispute`, chargeback, { dispute: "lost" });
  }

  /** Posts all postings or none. */
  async transaction(id: string, postings: readonly NewPosting[], { metadata, ...rest }: Described = {}): Promise<Transaction> {
    only(rest);
    return this.#post("/v1/transactions", id, [...postings], (rows) => ({ id, postings: rows, metadata }));
  }

  /** Posts transfers in order, in one request. The refusal of a row is a result, not an error. */
  async transferBatch(transfers: Iterable<NewTransfer>, key: Keyed = {}): Promise<BatchResult[]> {
    const all = [...transfers];
    const rows = all.map(({ id, posting, metadata, linked, ...rest }) => {
      only(rest);
      return { id, ...postingRow(posting), metadata, linked };
    });
    await this.#checkDoubtful(all.map(({ posting }) => posting));
    return this.#batch("/v1/transfers/batch", { transfers: rows }, key);
  }

  /** Posts transactions in order, in one request. The refusal of one of them is a result, not an error. */
  async transactionBatch(transactions: Iterable<NewTransaction>, key: Keyed = {}): Promise<BatchResult[]> {
    const all = [...transactions];
    const rows = all.map(({ id, postings, metadata, ...rest }) => {
      only(rest);
      return { id, postings: postings.map(postingRow), metadata };
    });
    await this.#checkDoubtful(all.flatMap(({ postings }) => postings));
    return this.#batch("/v1/transactions/batch", { transactions: rows }, key);
  }

  /** Changes the metadata of a transfer. */
  async changeTransfer(id: string, { metadata, ...key }: MetadataChange): Promise<Transfer> {
    return (await this.#write("PATCH", `/v1/transfers/${segment(id)}`, id, { metadata }, keyHeader(key)))[0]!;
  }

  /** Changes the metadata of all postings. */
  async changeTransaction(id: string, { metadata, ...key }: MetadataChange): Promise<Transaction> {
    return this.#write("PATCH", `/v1/transactions/${segment(id)}`, id, { metadata }, keyHeader(key));
  }

  /** Reads a posted or refused transfer, or a hold as it is now. Returns null if there is none. */
  async getTransfer(id: string): Promise<Transfer | null> {
    const row = await this.#find(`/v1/transfers/${segment(id)}`, "transfer_not_found");
    return row && this.#transfer(row);
  }

  /** Reads all postings of a transaction. Returns null if there is none. */
  async getTransaction(id: string): Promise<Transaction | null> {
    const data = await this.#find(`/v1/transactions/${segment(id)}`, "transfer_not_found");
    return data && this.#transaction(data);
  }

  /** Lists the transfers that moved money. `kind`, `status` and `metadata` also find holds, adjustments and voids. */
  transfers(filter: TransferFilter & Limited): AsyncGenerator<Transfer, void>;
  transfers(account: string, filter?: Omit<TransferFilter, "account"> & Limited): AsyncGenerator<Transfer, void>;
  async *transfers(first: string | (TransferFilter & Limited), second?: TransferFilter & Limited): AsyncGenerator<Transfer, void> {
    const { limit, ...filter } = typeof first === "string" ? { ...second, account: first } : first;
    for await (const row of this.#caller.rows(transferList(filter), limit)) yield this.#transfer(row);
  }

  /** Reads one page of `transfers`. */
  async transferPage({ limit, cursor, ...filter }: TransferFilter & Paged): Promise<Page<Transfer>> {
    const page = await this.#caller.page(transferList(filter), limit, cursor);
    return toPage(page, await this.#transfers(page.data));
  }

  /** Lists each transaction or single transfer of which a posting matches, also holds, adjustments, voids and refusals. */
  transactions(filter?: TransactionFilter & Limited): AsyncGenerator<Transaction, void>;
  transactions(account: string, filter?: Omit<TransactionFilter, "account"> & Limited): AsyncGenerator<Transaction, void>;
  async *transactions(
    first: string | (TransactionFilter & Limited) = {},
    second?: TransactionFilter & Limited,
  ): AsyncGenerator<Transaction, void> {
    const { limit, ...filter } = typeof first === "string" ? { ...second, account: first } : first;
    for await (const row of this.#caller.rows(transactionList(filter), limit)) yield this.#transaction(row);
  }

  /** Reads one page of `transactions`. */
  async transactionPage({ limit, cursor, ...filter }: TransactionFilter & Paged = {}): Promise<Page<Transaction>> {
    const page = await this.#caller.page(transactionList(filter), limit, cursor);
    const transactions = [];
    for (const row of page.data) transactions.push(await this.#transaction(row));
    return toPage(page, transactions);
  }

  /** Lists the whole payment to which a transfer belongs, the oldest step first: hold, adjustments, captures, fees, void and refunds. */
  async *steps(id: string): AsyncGenerator<Transfer, void> {
    for await (const row of this.#caller.rows({ path: `/v1/transfers/${segment(id)}/steps` })) yield this.#transfer(row);
  }

  /** Lists the creation of an account, and each change of its limits, its freeze, its metadata and whether it is closed. */
  async *accountHistory(id: string, { limit, ...options }: HistoryOptions = {}): AsyncGenerator<Fact, void> {
    for await (const row of this.#caller.rows(historyList("accounts", id, options), limit)) yield toFact(row);
  }

  /** Lists the steps of a payment as they were posted, the expiries of its holds, and each change of metadata or of a dispute. */
  async *paymentHistory(id: string, { limit, ...options }: HistoryOptions = {}): AsyncGenerator<Fact, void> {
    for await (const row of this.#caller.rows(historyList("transfers", id, options), limit)) yield toFact(row);
  }

  /** Lists the opening balance, each transfer and the closing balance. */
  async *statement(account: string, period: StatementFilter = {}): AsyncGenerator<StatementLine, void> {
    const rows = this.#caller.rows({ path: `/v1/accounts/${segment(account)}/statement`, query: periodQuery(period) });
    for await (const { type, id, time, other_account, debit, credit, balance, date, metadata } of rows) {
      yield { type, id, time, otherAccount: other_account, debit, credit, balance, date: date ?? null, metadata: metadata ?? {} };
    }
  }

  /**
   * Follows the changes of one ledger or of all. `since` is the id of an event, a time, or "0" for all changes.
   * An id from before a restore is refused with the code `history_changed`. Compare what you have received with the books then.
   * `closes` adds the events of the kind `close`, which can change the dates of earlier transfers. `digests` adds those of the
   * kind `digest`.
   */
  async *feed(
    options: Following<Time> & { ledger?: string; author?: string; closes?: boolean; digests?: boolean } = {},
  ): AsyncGenerator<Event, void> {
    const { ledger, author, since, closes, digests, signal, ...rest } = options;
    only(rest);
    if (isDay(since)) throw new TypeError(`the feed begins at a moment, and not on a day: write a time such as ${since}T00:00:00Z`);
    const headers = { prefer: `changes${closes ? ",closes" : ""}${digests ? ",digests" : ""}` };
    for await (const { id, kind, data: sent } of this.#caller.events("/v1/feed", { ledger, author }, toTime(since), signal, headers)) {
      if (kind === "progress") continue;
      const [data, fact] = [sent.data, toFact({ ...sent, kind })];
      const transfer = data.id && data.amount ? await this.#transfer(data) : null;
      // A node of 0.1.7 does not send it.
      if (transfer?.asset) data.decimal_amount ??= transfer.amount;
      yield { id, kind, transfer, data, fact };
    }
  }

  /** Reads a key. Returns null if it does not exist. */
  async get(key: string, options: AtIndex = {}): Promise<Entry | null> {
    const { atIndex, ...rest } = options;
    only(rest);
    const row = await this.#find(`/v1/kv/${segment(key)}`, "key_not_found", { at_index: atIndex });
    return row && toEntry(row);
  }

  /** Writes a key and returns its new tag. The key is deleted after `ttl`, or with the lease whose id is `lease`. */
  async put(
    key: string,
    value: string | Uint8Array,
    options: Conditional & { ifAbsent?: boolean; ttl?: Duration; lease?: string } = {},
  ): Promise<string> {
    const { ifTag, ifAbsent, ttl, lease, ...rest } = options;
    const headers = { ...keyHeader(rest), ...condition(ifTag), ...(ifAbsent ? { "if-none-match": "*" } : {}) };
    const query = { ttl: toDuration(ttl), lease };
    return (await this.#caller.call("PUT", `/v1/kv/${segment(key)}`, { query, body: toBytes(value), headers })).mod_index;
  }

  /** Deletes a key. A missing key is refused with `key_not_found`, unless `missingOk` is set. */
  async delete(key: string, { ifTag, missingOk, ...rest }: Conditional & { missingOk?: boolean } = {}): Promise<void> {
    try {
      await this.#caller.call("DELETE", `/v1/kv/${segment(key)}`, { headers: { ...keyHeader(rest), ...condition(ifTag) } });
    } catch (error) {
      if (!(missingOk && error instanceof Refused && error.code === "key_not_found")) throw error;
    }
  }

  /** Reads all keys that begin with `prefix`, and the position from which a watch continues. */
  async keys(prefix: string, { atIndex, ...rest }: AtIndex = {}): Promise<Listing> {
    only(rest);
    const { rows, index, since } = await this.#caller.list({ prefix, at_index: atIndex });
    return { entries: rows.map(toEntry), index: atIndex ?? index, since };
  }

  /** Lists the keys that begin with `prefix`, with only one page in memory. */
  async *entries(prefix: string, { atIndex, limit, ...rest }: AtIndex & Limited = {}): AsyncGenerator<Entry, void> {
    only(rest);
    for await (const row of this.#caller.rows({ path: "/v1/kv", query: { prefix, at_index: atIndex } }, limit)) yield toEntry(row);
  }

  /** Reads the last changes of a key, by default 100. */
  async keyHistory(key: string, { limit, ...rest }: Limited = {}): Promise<KeyHistory> {
    only(rest);
    const { events, since } = await this.#read(`/v1/kv-history/${segment(key)}`, { limit });
    const change = ({ id, event, data, time = null, author = null }: Json): Change => ({ ...toChange(id, event, data), time, author });
    return { changes: events.map(change), since };
  }

  /** Executes `success` if all conditions hold, and `failure` otherwise, in one step. */
  async keyTransaction(
    options: Keyed & { compare?: readonly Comparison[]; success?: readonly Operation[]; failure?: readonly Operation[] },
  ): Promise<KeyTransaction> {
    const { compare, success, failure, ...key } = options;
    const body = { compare: compare?.map(comparisonRow), success: success?.map(operationRow), failure: failure?.map(operationRow) };
    return toKeyTransaction(await this.#caller.call("POST", "/v1/kv-txn", { body, headers: keyHeader(key) }));
  }

  /** Raises the revision of the keys, compacts all earlier ones, and returns the revision. This cannot be undone. */
  async raiseRevision(atLeast: bigint): Promise<bigint> {
    return BigInt((await this.#caller.call("PUT", "/v1/kv-revision", { body: { at_least: String(atLeast) } })).revision);
  }

  /** Creates a lease, which the program must renew within `ttl`. */
  async createLease(ttl: Duration, key: Keyed = {}): Promise<Lease> {
    return toLease(await this.#caller.call("POST", "/v1/leases", { body: { ttl: toDuration(ttl) }, headers: keyHeader(key) }));
  }

  /** Reads a lease with its keys. Returns null if it has ended. */
  async getLease(id: string): Promise<Lease | null> {
    const row = await this.#find(`/v1/leases/${segment(id)}`, "lease_not_found");
    return row && toLease(row);
  }

  /** Lets the time to live begin again. */
  async renewLease(id: string): Promise<Lease> {
    return toLease(await this.#caller.call("POST", `/v1/leases/${segment(id)}/renew`));
  }

  /** Ends a lease and deletes its keys. */
  async revokeLease(id: string, key: Keyed = {}): Promise<void> {
    await this.#caller.call("DELETE", `/v1/leases/${segment(id)}`, { headers: keyHeader(key) });
  }

  /** Reads what the cluster remembers of the write with this key, as the API has it. Returns null if there is nothing. */
  async getStoredResult(idempotencyKey: string): Promise<Json | null> {
    return this.#find(`/v1/idempotency/${segment(idempotencyKey)}`, "idempotency_key_not_found");
  }

  /**
   * Follows the keys that begin with `prefix`. `since` is the id of a change or the `since` of a listing.
   * A position from before a restore is refused with the code `history_changed`. List the keys again then.
   */
  async *watch(prefix: string, { since, signal, ...rest }: Following = {}): AsyncGenerator<Change, void> {
    only(rest);
    for await (const { id, kind, data } of this.#caller.events("/v1/kv-watch", { prefix }, since, signal)) {
      if (kind === "put" || kind === "delete") yield toChange(id, kind, data);
    }
  }

  /** Waits for a lock and holds it during `work`. Throws `LockLost` afterwards if the lock was lost. `signal` ends the waiting. */
  async lock<T>(name: string, { ttl = 10, signal, ...rest }: { ttl?: Duration; signal?: AbortSignal }, work: (lock: Lock) => T | Promise<T>): Promise<T> {
    only(rest);
    return locked(this.#caller, name, toSeconds(ttl), signal, work);
  }

  #read(path: string, query: Query): Promise<Json> {
    return this.#caller.call("GET", path, { query });
  }

  async #find(path: string, absent: string, query: Query = {}): Promise<Json | null> {
    try {
      return await this.#read(path, query);
    } catch (error) {
      if (error instanceof Refused && error.code === absent) return null;
      throw error;
    }
  }

  async #freeze(id: string, frozen: string, key: Keyed): Promise<Account> {
    return this.#account(await this.#caller.call("PUT", `/v1/accounts/${segment(id)}/freeze`, { body: { frozen }, headers: keyHeader(key) }));
  }

  #account(row: Json): Account {
    const { id, ledger } = row;
    const [unit, history] = [unitOf(row), this.#caller.history];
    if (this.#units.history !== history || this.#units.ofAccount.size > UNITS_MAX) this.#units = newUnits(history);
    this.#units.ofAccount.set(id, unit);
    this.#units.ofLedger.set(ledger, unit);
    return toAccount(row);
  }

  #accounts(page: Json): Account[] {
    return page.data.map((row: Json) => this.#account(row));
  }

  #knownUnit(row: Json): Unit | undefined {
    const { history, ofLedger, ofAccount } = this.#units;
    if (history !== this.#caller.history) return undefined;
    return ofLedger.get(row.ledger) ?? ofAccount.get(row.debit_account) ?? ofAccount.get(row.credit_account);
  }

  /** Returns the unit of a transfer. It asks for accounts, because a token with a prefix cannot read ledgers. */
  async #unit(row: Json, consistency: Level): Promise<Unit> {
    // In the first burst of a client, each call would otherwise read the same account.
    const read = (id: string) => this.#caller.readUnless(() => this.#knownUnit(row), `/v1/accounts/${segment(id)}`, { consistency });
    for (;;) {
      const unit = this.#knownUnit(row);
      if (unit !== undefined) return unit;
      const account = await read(row.credit_account).catch((error) => {
        // One account is enough. The other one may be missing, or hidden from the token.
        if (error instanceof Refused && [403, 404].includes(error.problem.status)) return read(row.debit_account);
        throw error;
      });
      if (account) {
        this.#account(account);
        return unitOf(account);
      }
    }
  }

  async #transfer(row: Json, created = false): Promise<Transfer> {
    const unit = await this.#unit(row, this.#caller.level).catch((error) => {
      // A list of refusals must not end at a transfer between two unknown accounts.
      if (row.status === "refused" && error instanceof Refused && [403, 404].includes(error.problem.status)) return { asset: null, scale: 0 };
      throw error;
    });
    return toTransfer(row, unit, created);
  }

  async #transfers(rows: Json[], created = false): Promise<Transfer[]> {
    const transfers = [];
    for (const row of rows) {
      const unit = this.#knownUnit(row);
      transfers.push(unit ? toTransfer(row, unit, created) : await this.#transfer(row, created));
    }
    return transfers;
  }

  async #transaction(data: Json, created = false): Promise<Transaction> {
    // The properties are not enumerable, so the result equals a plain array.
    const transfers = await this.#transfers(data.postings ?? [data], created);
    Object.defineProperty(transfers, "id", { value: data.id });
    Object.defineProperty(transfers, "created", { value: created });
    return Object.defineProperty(transfers, "skipped", { value: toSkipped(data) });
  }

  async #step(id: string, options: Described, fields: NewPosting): Promise<Transaction> {
    // An amount in the place of the options would otherwise be ignored, and all the money would move.
    if (typeof options !== "object") throw new TypeError(`the options must be an object, not the ${typeof options} ${options}`);
    const { metadata, ...rest } = options;
    const posting = { ...rest, ...fields };
    if (posting.fee !== undefined || posting.splits?.length) return this.transaction(id, [posting], { metadata });
    return this.#post("/v1/transfers", id, [posting], ([row]) => Object.assign(row!, { id, metadata }));
  }

  /** Leaves decimals to the node. If it refuses a surplus decimal place, that is an invalid argument. */
  async #post(path: string, id: string, postings: NewPosting[], body: (rows: Json[]) => Json): Promise<Transaction> {
    const rows = postings.map(postingRow);
    await this.#checkDoubtful(postings);
    for (const [place, posting] of postings.entries()) {
      // The result needs this unit. After the write, a failed read would turn a success into `Unknown`.
      if (posting.of === undefined && posting.amount !== undefined && !this.#knownUnit(rows[place]!)) await this.#certainScale(posting);
    }
    try {
      return await this.#written(id, await this.#caller.post(path, body(rows)));
    } catch (error) {
      if (!isAboutAmount(error)) throw error;
      for (const posting of postings) {
        const amounts = amountsOf(posting);
        if (amounts.length > 0) checkAmounts(amounts, await this.#certainScale(posting));
      }
      throw error;
    }
  }

  /** Refuses amounts such as "12" before anything is sent, unless their ledger leaves no doubt about them. */
  async #checkDoubtful(postings: NewPosting[]): Promise<void> {
    const doubtful = postings.filter((posting) => amountsOf(posting).some(isDoubtful));
    if (doubtful.length === 0) return;
    const uses = new Map<string | undefined, number>();
    for (const account of doubtful.flatMap((row) => [row.debitAccount, row.creditAccount])) uses.set(account, (uses.get(account) ?? 0) + 1);
    for (const posting of doubtful) {
      const { debitAccount, creditAccount, of } = posting;
      // The credit account is read first. In a payroll, one read of the payer serves all rows.
      const isPayerCommon = uses.get(debitAccount)! > uses.get(creditAccount)!;
      const asked = isPayerCommon ? { debitAccount: creditAccount, creditAccount: debitAccount, of } : posting;
      checkAmounts(amountsOf(posting), await this.#certainScale(asked));
    }
  }

  /** Returns undefined if the scale depends on the posting that the node chooses for `of`, or if the token may not read it. */
  async #certainScale({ debitAccount, creditAccount, of }: NewPosting): Promise<number | undefined> {
    const scales = new Set<number>();
    try {
      const rows = of === undefined ? [{ debit_account: debitAccount, credit_account: creditAccount }] : await this.#candidates(of);
      // A follower may not know a new account yet.
      for (const row of rows) scales.add((await this.#unit(row, "leader")).scale);
    } catch (error) {
      // The write gets the refusal that names the scope which it needs, or what is wrong with an id.
      if (error instanceof Refused && [400, 403].includes(error.problem.status)) return undefined;
      throw error;
    }
    return scales.size === 1 ? [...scales][0] : undefined;
  }

  /** Returns undefined if the token may not read it. */
  async #scaleOfLedger(ledger: string): Promise<number | undefined> {
    try {
      return (this.#knownUnit({ ledger }) ?? (await this.#read(`/v1/ledgers/${segment(ledger)}`, { consistency: "leader" }))).scale;
    } catch (error) {
      if (error instanceof Refused && error.problem.status === 403) return undefined;
      throw error;
    }
  }

  /** Reads all transfers that `of` can stand for. */
  async #candidates(of: string): Promise<Json[]> {
    const [query, [id, part = ""]] = [{ consistency: "leader" }, of.split("/")];
    const isNumbered = /^\d+(\.all)?$/.test(part);
    const whole = isNumbered ? null : await this.#find(`/v1/transactions/${segment(id)}`, "transfer_not_found", query);
    if (!whole) return [await this.#read(`/v1/transfers/${segment(isNumbered ? of.replace(/\.all$/, "") : id)}`, query)];
    const postings: Json[] = whole.postings.filter(({ kind }: Json) => kind !== "void" && kind !== "adjust");
    const named = postings.filter(({ name }) => name === part);
    return named.length > 0 ? named : postings;
  }

  async #write(method: string, path: string, id: string, body: Json, headers: Record<string, string> = {}): Promise<Transaction> {
    return this.#written(id, await this.#caller.call(method, path, { body, headers }), headers["idempotency-key"]);
  }

  async #written(id: string, data: Json, idempotencyKey?: string): Promise<Transaction> {
    try {
      return await this.#transaction(data, data.result === "created");
    } catch (error) {
      // The error of a read would tell the caller that nothing was written.
      throw new Unknown(`a node has accepted ${id}, but its answer cannot be read: ${(error as Error).message}`, idempotencyKey);
    }
  }

  async #batch(path: string, body: Json, key: Keyed): Promise<BatchResult[]> {
    // Not every refusal of a row is remembered. Without the key, a delayed attempt could still post such a row.
    const { results } = await this.#caller.call("POST", path, { query: { on_refusal: "result" }, body, headers: keyHeader(key) });
    return results.map(({ id, result, code = null, detail = null, posting = null, amount = null, skipped }: Json) => (
      { id, result, code, detail, posting, minorUnits: amount, ...(skipped && { skipped: toSkipped({ skipped }) }) }
    ));
  }
}
