// Writes postings as the API takes them.

import { type Amount, Available, type Fee, type MinorUnits, type Split, amountText, toMinorUnits } from "./amounts.js";
import { type Json, Refused, only } from "./call.js";
import type { NewPosting } from "./records.js";
import { toDuration } from "./times.js";

export function postingRow(posting: NewPosting): Json {
  const { debitAccount, creditAccount, amount, kind, of, keep, expiresIn, code, fee, splits, name, ...flags } = posting;
  const { force, keepFee, reversal, optional, ...rest } = flags;
  only(rest);
  const row: Json = { debit_account: debitAccount, credit_account: creditAccount, kind, of, keep, expires_in: toDuration(expiresIn), code, name };
  if (fee !== undefined) row.fee = partRow(fee);
  // Older nodes refuse these fields even if they ask for nothing.
  if (splits !== undefined && splits.length !== 0) row.splits = splits.map(partRow);
  if (force) row.force = force;
  if (keepFee) row.keep_fee = keepFee;
  if (reversal) row.reversal = reversal;
  if (optional) row.optional = optional;
  if (amount instanceof Available) return { ...row, amount: "available", max_amount: amountText(amount.maxAmount) };
  return { ...row, amount: amountText(amount) };
}

function partRow({ account, amount, share, remainder, name, code, ...rest }: Fee & Split): Json {
  only(rest);
  return { account, amount: amountText(amount), share, remainder, name, code };
}

/** Returns the amounts that a posting and its parts name. */
export function amountsOf({ amount, fee, splits = [] }: NewPosting): (Amount | MinorUnits)[] {
  const own = amount instanceof Available ? amount.maxAmount : amount;
  return [own, fee?.amount, ...splits.map((split) => split.amount)].filter((named) => named !== undefined);
}

/** Tells whether a node has found an amount in the request invalid. Such a request leaves its id free. */
export function isAboutAmount(error: unknown): boolean {
  const errors: Json[] = error instanceof Refused ? (error.problem.errors ?? []) : [];
  return errors.some(({ pointer = "" }) => /\/(amount|max_amount|fee|splits)$/.test(pointer));
}

export function inMinorUnits({ amount, fee, splits, ...rest }: NewPosting, scale: number): NewPosting {
  return {
    ...rest,
    amount: amount instanceof Available ? new Available(toMinorUnits(amount.maxAmount, scale)) : toMinorUnits(amount, scale),
    fee: fee && { ...fee, amount: toMinorUnits(fee.amount, scale) },
    splits: splits?.map((split) => ({ ...split, amount: toMinorUnits(split.amount, scale) })),
  };
}
