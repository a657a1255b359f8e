// Writes postings as the API takes them.

import { type Amount, Available, type Fee, type MinorUnits, Owed, Spendable, type Split, amountText, changeField, minorText } from "./amounts.js";
import { only } from "./call.js";
import { Refused } from "./errors.js";
import type { Json } from "./json.js";
import type { NewPosting, SkippedPosting } from "./records.js";
import { toDuration } from "./times.js";

const FIELDS = new Set<string>([
  "debitAccount", "creditAccount", "amount", "kind", "of", "keep", "expiresIn", "code", "fee", "splits", "name", "force", "keepFee", "reversal",
  "optional", "chargeback", "bankFee", "dispute", "change", "excess",
] satisfies (keyof NewPosting)[]);

export function postingRow(posting: NewPosting): Json {
  // Collecting the rest of the fields by destructuring would cost a large part of a call.
  for (const field of Object.keys(posting)) if (!FIELDS.has(field)) only({ [field]: true });
  const { debitAccount, creditAccount, kind, of, keep, expiresIn, code, fee, splits, name } = posting;
  const { force, keepFee, reversal, optional, chargeback, bankFee, dispute, change, excess } = posting;
  // A node of 0.1.7 would guess whether such a refund opens a dispute.
  if (kind === "refund" && force && !reversal && chargeback === undefined && dispute === undefined) {
    throw new TypeError("a forced refund must say whether it is a chargeback: add chargeback: false, or call the method chargeback");
  }
  const { amount, amount_minor, max_amount, max_amount_minor } = amountFields(posting.amount);
  const row: Json = {
    debit_account: debitAccount, credit_account: creditAccount, kind, of, keep, expires_in: toDuration(expiresIn), code, name, chargeback, dispute,
    reversal, amount, amount_minor, max_amount, max_amount_minor,
  };
  if (change !== undefined) Object.assign(row, changeField(change));
  if (fee !== undefined) row.fee = partRow(fee);
  // Their defaults are not sent, because a single transfer lacks some of these fields.
  if (splits !== undefined && splits.length !== 0) row.splits = splits.map(partRow);
  if (force) row.force = force;
  if (excess) row.excess = excess;
  if (keepFee) row.keep_fee = keepFee;
  if (optional) row.optional = optional;
  if (bankFee !== undefined) row.bank_fee = partRow(bankFee);
  return row;
}

function amountFields(amount: NewPosting["amount"]): Json {
  const atMost = (most: Amount | MinorUnits | undefined) => ({ max_amount: amountText(most), max_amount_minor: minorText(most) });
  if (amount instanceof Owed) return { amount: "owed", ...atMost(amount.maxAmount) };
  if (!(amount instanceof Available || amount instanceof Spendable)) return { amount: amountText(amount), amount_minor: minorText(amount) };
  const word = amount instanceof Spendable ? "spendable" : "available";
  if (!(amount.maxAmount instanceof Owed)) return { amount: word, ...atMost(amount.maxAmount) };
  if (amount.maxAmount.maxAmount !== undefined) throw new TypeError("an amount can have only one maximum: a number, or owed()");
  return { amount: word, max_amount: "owed" };
}

function partRow({ account, amount, share, remainder, name, code, ...rest }: Fee & Split): Json {
  only(rest);
  return { account, amount: amountText(amount), amount_minor: minorText(amount), share, remainder, name, code };
}

/** Returns the amounts that a posting and its parts name. */
export function amountsOf({ amount, change, fee, bankFee, splits = [] }: NewPosting): (Amount | MinorUnits)[] {
  const own = amount instanceof Available || amount instanceof Spendable || amount instanceof Owed ? amount.maxAmount : amount;
  const parts = [fee, bankFee, ...splits].map((part) => part?.amount);
  return [own instanceof Owed ? undefined : own, change, ...parts].filter((named) => named !== undefined);
}

export function toSkipped({ skipped = [] }: Json): SkippedPosting[] {
  return skipped.map(({ id, name = null }: Json) => ({ id, name }));
}

/** Tells whether a node has found an amount in the request invalid. Such a request leaves its id free. */
export function isAboutAmount(error: unknown): boolean {
  const errors: Json[] = error instanceof Refused ? (error.problem.errors ?? []) : [];
  return errors.some(({ pointer = "" }) => /\/(amount|max_amount|change|fee|splits)$/.test(pointer));
}
