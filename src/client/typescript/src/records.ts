// The values that the client takes and returns. Times are strings in the format of RFC 3339.

import type { Json } from "./call.js";

/** An amount in the asset, such as "12.50". Numbers are refused, because they are not exact. */
export type Amount = string;

/** Names and values that the caller chooses. */
export type Metadata = Record<string, string>;

/** A part of a transaction. It has two accounts and an amount, or a `kind` and the transfer `of` to which it refers. */
export interface Posting {
  debitAccount?: string;
  creditAccount?: string;
  amount?: Amount;
  kind?: "hold" | "capture" | "void" | "refund";
  of?: string;
  keep?: boolean;
  expiresIn?: number;
  code?: number;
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
}

/** A transfer, hold, capture, void or refund. `created` is true if this answer made it, and false if it existed. */
export interface Transfer {
  id: string;
  kind: "transfer" | "hold" | "capture" | "void" | "refund";
  status: "posted" | "refused" | "held" | "captured" | "voided" | "expired";
  debitAccount: string;
  creditAccount: string;
  amount: Amount;
  remaining: Amount | null;
  of: string | null;
  code: number;
  metadata: Metadata;
  createdAt: string;
  created: boolean;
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
}

/** A change of the ledger. `data` is the object as the API has it, with amounts in minor units. */
export interface Event {
  id: string;
  kind: string;
  transfer: Transfer | null;
  data: Json;
}

/** A key with its value. `text` is the value, read as UTF-8. Every write gives the key a new `tag`. */
export interface Entry {
  key: string;
  value: Uint8Array;
  readonly text: string;
  tag: string;
}

/** Keys in byte order. A watch since `index` misses no later change. */
export interface Listing {
  entries: Entry[];
  index: string;
}

/** A change of a key. `entry` is null if the key was deleted. */
export interface Change {
  id: string;
  key: string;
  entry: Entry | null;
}

export function toMinor(amount: Amount, scale: number): string {
  const parts = typeof amount === "string" && /^(\d+)(?:\.(\d+))?$/.exec(amount);
  if (!parts) throw new TypeError(`an amount must be a string such as "12.50", without a sign, not the ${typeof amount} ${amount}`);
  const fraction = parts[2] ?? "";
  if (/[1-9]/.test(fraction.slice(scale))) throw new TypeError(`the amount ${amount} has more than the ${scale} decimal places of its ledger`);
  return BigInt(parts[1] + fraction.slice(0, scale).padEnd(scale, "0")).toString();
}

export function toDecimal(minor: string, scale: number): Amount {
  const digits = minor.replace("-", "").padStart(scale + 1, "0");
  return scale === 0 ? minor : `${minor.startsWith("-") ? "-" : ""}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

export function toDuration(seconds: number | undefined): string | undefined {
  if (seconds === undefined) return undefined;
  if (!Number.isSafeInteger(seconds) || seconds < 1) throw new TypeError(`a duration must be a positive whole number of seconds, not ${seconds}`);
  return `${seconds}s`;
}

export function toEntry(row: Json): Entry {
  const isText = row.encoding !== "base64";
  const value = isText ? new TextEncoder().encode(row.value) : Uint8Array.from(atob(row.value), (char) => char.charCodeAt(0));
  return { key: row.key, value, text: isText ? row.value : new TextDecoder().decode(value), tag: row.mod_index };
}
