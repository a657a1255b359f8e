// The values that the client takes and returns. Times are strings in the format of RFC 3339.

import {
  type Amount, type Available, type BankFee, type Fee, type MinorUnits, type Owed, type Spendable, type Split,
  placesOf, toDecimal, toOptionalDecimal,
} from "./amounts.js";
import type { Fact } from "./history.js";
import type { Json } from "./json.js";
import { type Duration, parseSeconds } from "./times.js";

/** Names and values that the caller chooses. */
export type Metadata = Record<string, string>;

/** The side whose transfers raise a balance. */
export type Side = "debit" | "credit";

/** A part of a transaction. It has two accounts and an amount, or a `kind` and the transfer `of` to which it refers. */
export interface NewPosting {
  debitAccount?: string;
  creditAccount?: string;
  amount?: Amount | MinorUnits | Available | Spendable | Owed;
  kind?: "hold" | "adjust" | "capture" | "void" | "refund";
  of?: string;
  /** The signed difference by which an adjustment changes its hold. Its `amount` would be the new remainder instead. */
  change?: Amount | MinorUnits;
  keep?: boolean;
  /** A capture can take more than its hold has, also after its end. */
  excess?: boolean;
  expiresIn?: Duration;
  /** Without a code, a capture, void or refund has that of its earlier transfer, part by part. */
  code?: number;
  fee?: Fee;
  splits?: readonly Split[];
  /** Captures and refunds keep the name, and `of` can refer to it, as in "cart/books". */
  name?: string;
  /** Ignores limits, freezes and closed accounts. The token needs the scope `ledger:force`. */
  force?: boolean;
  /** A refund leaves the fee where it is. */
  keepFee?: boolean;
  /** Required if `of` is a refund. True takes it back, so that its payment is refundable again. With false, the payer pays anew. */
  reversal?: boolean;
  /** A transaction skips this posting if its amount is `available`, `spendable` or `owed`, and there is nothing to take. */
  optional?: boolean;
  /** True makes a refund a chargeback. False says that a forced refund is none, or that a reversal withdraws a wrong one. */
  chargeback?: boolean;
  bankFee?: BankFee;
  /** Makes the refund of a chargeback the win of its dispute. */
  dispute?: "won";
}

/** A posting that a step for its whole transaction has left out. */
export interface SkippedPosting {
  id: string;
  name: string | null;
}

/** A posting whose amount is a decimal, and whose duration is in seconds. */
export interface Posting extends NewPosting {
  amount?: Amount;
  expiresIn?: number;
}

/** A row of a batch. With `linked`, it is posted together with the next row or not at all. */
export interface NewTransfer {
  id: string;
  posting: Omit<NewPosting, "fee" | "splits" | "name" | "optional" | "bankFee">;
  metadata?: Metadata;
  linked?: boolean;
}

/** A transaction in a batch. */
export interface NewTransaction {
  id: string;
  postings: readonly NewPosting[];
  metadata?: Metadata;
}

/** The result of one row. A refusal has a `code`, and in a transaction also the place of its `posting`, from 0. */
export interface BatchResult {
  id: string;
  result: "created" | "exists" | "refused";
  code: string | null;
  detail: string | null;
  posting: number | null;
  /** The amount that moved if the row asked for all that is available, spendable or owed. */
  minorUnits: string | null;
  /** Absent if no posting was left out. */
  skipped?: SkippedPosting[];
}

interface PostedSums {
  debitsPosted: Amount;
  creditsPosted: Amount;
}

/** A set of accounts in one asset, whose amounts have `scale` decimal places. */
export interface Ledger extends PostedSums {
  id: string;
  asset: string;
  scale: number;
  /** Absent until the ledger has its time zone. Its days are in UTC meanwhile. */
  timeZone?: string;
}

/** The sums over all accounts of a ledger. For the past, `final` is false if a later transfer could still count. */
export interface TrialBalance extends PostedSums {
  asset: string;
  accounts: number;
  balanced: boolean;
  index: string;
  final: boolean | null;
}

/** The accounts with a prefix. `groups` has the longer prefixes up to the next colon. */
export interface Group extends PostedSums {
  prefix: string;
  accounts: number;
  balance: Amount;
  groups: Group[];
  /** The side on which `balance` counts: debit only if all accounts have that normal side. */
  normalSide?: Side;
}

/** A tree of groups at one log index. For the past, `final` is false if a later transfer could still count. */
export interface Sums extends Group {
  asset: string;
  index: string;
  final: boolean | null;
}

/** What the transfers with one code add to a turnover. `balance` counts on the `normalSide` of the turnover. */
export interface CodeSums extends PostedSums {
  code: number;
  balance: Amount;
}

/** The debits and credits of a period. `codes` has the same total by the codes of the transfers. */
export interface Turnover extends Sums {
  codes: CodeSums[];
}

/** The last close of a ledger. `before` is the first open day. It is `complete` once the sums of the closed days are stored. */
export interface LedgerClose {
  ledger: string;
  /** Null if the ledger was never closed. */
  before: string | null;
  timeZone: string;
  complete: boolean;
  /** The SHA-256 of the file of this close, for an auditor. Null until it is stored. */
  digest: string | null;
}

/** An account. `available` is the balance without the held money, and null for a past balance. */
export interface Account {
  id: string;
  ledger: string;
  asset: string;
  balance: Amount;
  available: Amount | null;
  closed: boolean;
  code: number;
  metadata: Metadata;
  // The client sets every field of a record. Some are optional, so that a program can build a record without them.
  /** The sums of the open holds from and to this account. */
  debitsPending?: Amount | null;
  creditsPending?: Amount | null;
  /** How far the balance may go below zero, and that plus `available`. Both are null without a credit limit. */
  creditLimit?: Amount | null;
  spendable?: Amount | null;
  /** Only for a past balance: false if a later transfer could still count. */
  final?: boolean | null;
  /** The frozen sides. Null if there are none, and for a past balance. */
  frozen?: "debits" | "credits" | "both" | null;
  normalSide?: Side;
  /** The log index of this state. Undefined in a list or an event. */
  readonly index?: string;
}

/** A transfer, hold, adjustment, capture, void or refund. `created` is true if this answer made it, and false if it existed. */
export interface Transfer {
  id: string;
  kind: "transfer" | "hold" | "adjust" | "capture" | "void" | "refund";
  status: "posted" | "refused" | "held" | "captured" | "voided" | "expired" | "adjusted";
  debitAccount: string;
  creditAccount: string;
  /** A hold keeps its first amount. An adjustment has the size of its `change`, or the remainder that it has requested. */
  amount: Amount;
  /** What a hold still reserves. After a raise, it can exceed `amount`. */
  remaining: Amount | null;
  of: string | null;
  code: number;
  metadata: Metadata;
  createdAt: string;
  created: boolean;
  /** The sum of the refunds. Only a read of a posted transfer has it. */
  refunded?: Amount | null;
  /** The amount that remains after `refunded`. */
  refundable?: Amount | null;
  expiresAt?: string | null;
  /** The name of the token that has posted it. The answer to a write lacks it. */
  author?: string | null;
  /** Null if the transfer was refused because an account did not exist. */
  ledger?: string | null;
  /** Null if neither account exists. `amount` is then in minor units. */
  asset?: string | null;
  /** The code of the refusal, such as `exceeds_credits`, if the status is `refused`. */
  refusal?: string | null;
  /** The name of the posting, which its captures and refunds have too. */
  name?: string | null;
  /** Set for a fee or a split, and for their refunds. */
  role?: "fee" | "split" | null;
  /** The `id` of the posting that a fee or a split belongs to. */
  partOf?: string | null;
  /** The `id` of the transfer that `of` refers to. */
  ofId?: string | null;
  forced?: boolean;
  /** The day on which reports count it, such as "2026-01-31". The answer to a write lacks it. */
  date?: string | null;
  /** True for a refund that has taken back another one, and has made its payment refundable again. */
  reversal?: boolean;
  /** Set in a read of a chargeback. */
  dispute?: "open" | "won" | "lost" | null;
  /** The signed difference that an adjustment has requested, unless it has named an amount. */
  change?: Amount | null;
  /** What the hold reserved before and after an adjustment. Null after a refusal, and if the period file is missing. */
  heldBefore?: Amount | null;
  heldAfter?: Amount | null;
  /** True for a capture that was allowed to exceed its hold. */
  excess?: boolean;
}

/** An array of postings, with `id` and `created` as a single transfer has them. */
export interface Transaction extends Array<Transfer> {
  readonly id?: string;
  readonly created?: boolean;
  /** In the answer to a write: the postings that a step stood for, but has left out. */
  readonly skipped?: SkippedPosting[];
}

/** A part of a list. It can be short or empty although `nextCursor` leads to more. Rows before `completeFrom` may be missing. */
export interface Page<T> {
  items: T[];
  nextCursor: string | null;
  index: string;
  completeFrom: string | null;
}

/** The opening balance, a transfer with the balance after it, or the closing balance. */
export interface StatementLine {
  type: "opening" | "transfer" | "closing";
  id: string | null;
  time: string | null;
  otherAccount: string | null;
  debit: Amount | null;
  credit: Amount | null;
  balance: Amount;
  /** The date of the transfer. In a statement by date, the opening and the closing have the two ends of the period. */
  date?: string | null;
  metadata?: Metadata;
}

/** A change of the ledger. `transfer` and `data` show the object as it is when the node reads the event. */
export interface Event {
  id: string;
  kind: string;
  transfer: Transfer | null;
  /** The object of the API. Its `decimal_amount` is in the unit of the asset, but its `amount` is in minor units. */
  data: Json;
  /** What was set, by whom and when. This never changes. */
  fact: Fact;
}

/** A key with its value. `text` is the value, read as UTF-8. Every write gives the key a new `tag`. */
export interface Entry {
  key: string;
  value: Uint8Array;
  readonly text: string;
  tag: string;
  /** The number of writes since the key was created. */
  version?: number;
  lease?: string | null;
}

/** Keys in byte order. They are as of the log `index`, and a watch from `since` misses no later change. */
export interface Listing {
  entries: Entry[];
  index: string;
  since: string;
}

/** A change of a key. `entry` is null if the key was deleted. */
export interface Change {
  id: string;
  key: string;
  entry: Entry | null;
  /** The log time, and the name of the token. Only the history of a key has them. */
  time?: string | null;
  author?: string | null;
}

/** All changes of a key after the position `since`, the newest first. */
export interface KeyHistory {
  changes: Change[];
  since: string;
}

/** A time to live that keys share, in seconds. Only a read shows `left` and `keys`. */
export interface Lease {
  id: string;
  ttl: number;
  left: number | null;
  keys: string[] | null;
}

/** The success of a raw request. */
export interface Response {
  status: number;
  body: Uint8Array;
  header(name: string): string | undefined;
  json(): Json;
}

function postedSums(row: Json, scale: number): PostedSums {
  return { debitsPosted: toDecimal(row.debits_posted, scale), creditsPosted: toDecimal(row.credits_posted, scale) };
}

export function toLedger({ id, asset, scale, totals, time_zone: timeZone }: Json): Ledger {
  return { id, asset, scale, ...postedSums(totals, scale), ...(timeZone && { timeZone }) };
}

export function toTrialBalance({ asset, scale, accounts, summed, balanced, index, final = null }: Json): TrialBalance {
  return { asset, accounts: Number(accounts), ...postedSums(summed, scale), balanced, index, final };
}

function toGroup(row: Json, scale: number): Group {
  const groups = row.groups.map((group: Json) => toGroup(group, scale));
  const { prefix, display: balance, normal_side: normalSide = "credit" } = row;
  return { prefix, accounts: Number(row.accounts), ...postedSums(row, scale), balance, groups, normalSide };
}

export function toSums(row: Json): Sums {
  return { ...toGroup(row, row.scale), asset: row.asset, index: row.index, final: row.final ?? null };
}

export function toTurnover(row: Json): Turnover {
  const codes = row.codes.map((sums: Json) => ({ code: sums.code, ...postedSums(sums, row.scale), balance: sums.display }));
  return { ...toSums(row), codes };
}

export function toClose({ ledger, before, time_zone, complete, digest }: Json): LedgerClose {
  return { ledger, before, timeZone: time_zone, complete, digest: digest ?? null };
}

function scaleOf(account: Json): number {
  return placesOf(account.balance.display);
}

export function toAccount(row: Json): Account {
  const scale = scaleOf(row);
  const account: Account = {
    id: row.id,
    ledger: row.ledger,
    asset: row.balance.asset,
    balance: row.balance.display,
    available: toOptionalDecimal(row.available, scale),
    closed: row.closed,
    code: row.code,
    metadata: row.metadata,
    debitsPending: toOptionalDecimal(row.debits_pending, scale),
    creditsPending: toOptionalDecimal(row.credits_pending, scale),
    creditLimit: toOptionalDecimal(row.credit_limit, scale),
    spendable: toOptionalDecimal(row.spendable, scale),
    final: row.final ?? null,
    frozen: row.frozen ?? null,
    normalSide: row.normal_side,
  };
  // The index is not enumerable, so that two reads of an unchanged account are equal.
  return Object.defineProperty(account, "index", { value: row.index });
}

/** The asset of a ledger, and its decimal places. */
export interface Unit {
  asset: string | null;
  scale: number;
}

export function unitOf(account: Json): Unit {
  return { asset: account.balance.asset, scale: scaleOf(account) };
}

export function toTransfer(row: Json, { asset, scale }: Unit, created: boolean): Transfer {
  return {
    id: row.id,
    kind: row.kind ?? "transfer",
    status: row.status,
    debitAccount: row.debit_account,
    creditAccount: row.credit_account,
    amount: toDecimal(row.amount, scale),
    remaining: toOptionalDecimal(row.remaining, scale),
    of: row.of ?? null,
    code: row.code,
    metadata: row.metadata ?? {},
    createdAt: row.created_at,
    created,
    refunded: toOptionalDecimal(row.refunded, scale),
    refundable: toOptionalDecimal(row.refundable, scale),
    expiresAt: row.expires_at ?? null,
    author: row.author ?? null,
    ledger: row.ledger ?? null,
    asset,
    refusal: row.refusal ?? null,
    name: row.name ?? null,
    role: row.role ?? null,
    partOf: row.part_of ?? null,
    ofId: row.of_id ?? null,
    forced: row.forced ?? false,
    date: row.date ?? null,
    reversal: row.reversal ?? false,
    dispute: row.dispute ?? null,
    change: toOptionalDecimal(row.change, scale),
    heldBefore: toOptionalDecimal(row.held_before, scale),
    heldAfter: toOptionalDecimal(row.held_after, scale),
    excess: row.excess ?? false,
  };
}

export function toPage<T>(page: Json, items: T[]): Page<T> {
  return { items, nextCursor: page.next_cursor, index: page.index, completeFrom: page.complete_from ?? null };
}

/** Returns a copy, because all attempts must send the same bytes, even if the caller changes its array meanwhile. */
export function toBytes(value: string | Uint8Array): Uint8Array {
  if (typeof value !== "string" && !(value instanceof Uint8Array)) throw new TypeError(`a value must be a string or bytes, not ${typeof value}`);
  return typeof value === "string" ? new TextEncoder().encode(value) : new Uint8Array(value);
}

export function toEntry(row: Json): Entry {
  const isText = row.encoding !== "base64";
  const value = isText ? new TextEncoder().encode(row.value) : Uint8Array.from(atob(row.value), (char) => char.charCodeAt(0));
  const text = isText ? row.value : new TextDecoder().decode(value);
  return { key: row.key, value, text, tag: row.mod_index, version: Number(row.version), lease: row.lease ?? null };
}

export function toChange(id: string, kind: string, data: Json): Change {
  return { id, key: data.key, entry: kind === "put" ? toEntry(data) : null };
}

export function toLease({ id, ttl, left, keys = null }: Json): Lease {
  return { id, ttl: parseSeconds(ttl), left: left ? parseSeconds(left) : null, keys };
}
