// Amounts, fees and splits. Conversions use digits only, because numbers are not exact.

/**
 * An amount in the asset, such as "12.50". It needs its point unless the ledger has no decimal places, because 12 could mean minor units.
 * Numbers are refused, because they are not exact.
 */
export type Amount = string;

/** See `minorUnits`. */
export class MinorUnits {
  constructor(readonly count: bigint) {}
}

/** See `available`. It is a class, so that neither the text of a form nor JSON can empty an account. */
export class Available {
  constructor(readonly maxAmount: Amount | MinorUnits | Owed | undefined) {}
}

/** See `spendable`. */
export class Spendable {
  /** Keeps the compiler from taking an `Available` for this class. */
  readonly isSpendable = true;

  constructor(readonly maxAmount: Amount | MinorUnits | Owed | undefined) {}
}

/** See `owed`. */
export class Owed {
  /** Keeps the compiler from taking an `Available` for this class. */
  readonly isOwed = true;

  constructor(readonly maxAmount: Amount | MinorUnits | undefined) {}
}

/** What a bank charges the payee for a chargeback. */
export interface BankFee {
  account: string;
  amount: Amount | MinorUnits;
  code?: number;
}

/** What the payee passes on to `account`: an amount, a share such as "2.9%", or their sum. */
export interface Fee {
  account: string;
  amount?: Amount | MinorUnits;
  share?: string;
  /** The side that gets the minor unit which the share splits. The default is `payee`. */
  remainder?: "payee" | "fee";
  code?: number;
}

/** What a further payee gets of a payment: an amount, a share such as "50%", or their sum. The payee keeps the rest. */
export interface Split extends Omit<Fee, "remainder"> {
  name?: string;
}

/** An amount in the smallest unit of the asset: `minorUnits(1250)` is 12.50 USD. Only the `change` of a hold can be negative. */
export function minorUnits(count: bigint | number): MinorUnits {
  if (typeof count !== "bigint" && !Number.isSafeInteger(count)) {
    throw new TypeError(`minor units must be a whole number, and a bigint from 2^53 on, not the ${typeof count} ${count}`);
  }
  return new MinorUnits(BigInt(count));
}

/** All that the debit account has, without held money and without its credit limit, but at most `maxAmount`, which can be `owed()`. */
export function available(maxAmount?: Amount | MinorUnits | Owed): Available {
  return new Available(maxAmount);
}

/** What is `available`, plus the credit limit of the debit account, but at most `maxAmount`, which can be `owed()`. */
export function spendable(maxAmount?: Amount | MinorUnits | Owed): Spendable {
  return new Spendable(maxAmount);
}

/** All that the credit account owes: its debits, less its credits and the money that is held for it, but at most `maxAmount`. */
export function owed(maxAmount?: Amount | MinorUnits): Owed {
  return new Owed(maxAmount);
}

const DECIMAL = /^(\d+)(?:\.(\d+))?$/;

/** Checks the form of an amount, and returns its digits before and after the point. */
function digitsOf(amount: Amount): { whole: string; fraction: string } {
  const parts = typeof amount === "string" && DECIMAL.exec(amount);
  if (!parts) {
    throw new TypeError(`an amount must be a string such as "12.50" or minorUnits(1250), without a sign, not the ${typeof amount} ${amount}`);
  }
  return { whole: parts[1]!, fraction: parts[2] ?? "" };
}

/** Writes an amount for the API, unless it is in minor units. It always gets a point, because a node of 0.1.7 reads digits alone as those. */
export function amountText(amount: Amount | MinorUnits | undefined): string | undefined {
  if (amount === undefined || amount instanceof MinorUnits) return undefined;
  const { whole, fraction } = digitsOf(amount);
  return `${whole}.${fraction || "0"}`;
}

/** Writes minor units for a field such as `amount_minor`. */
export function minorText(amount: Amount | MinorUnits | undefined): string | undefined {
  if (!(amount instanceof MinorUnits)) return undefined;
  if (amount.count < 0) throw new TypeError(`minor units must be a whole number without a sign, not ${amount.count}`);
  return amount.count.toString();
}

const SIGN = /^[+-]/;

/** Writes the only amount that can have a sign. */
export function changeField(change: Amount | MinorUnits): { change: string } | { change_minor: string } {
  if (change instanceof MinorUnits) return { change_minor: change.count.toString() };
  if (typeof change !== "string" || !DECIMAL.test(change.replace(SIGN, ""))) {
    throw new TypeError(`a change must be a string such as "-12.50" or minorUnits(-1250), not the ${typeof change} ${change}`);
  }
  return { change: change.includes(".") ? change : `${change}.0` };
}

const WHOLE = /^[+-]?0*[1-9]\d*$/;
/** In many countries, 1.500 is fifteen hundred. Without the last zero, it has too many places for a ledger that could mistake it. */
const THOUSANDS = /^[+-]?[1-9]\d*\.\d\d0$/;

/** Tells whether the writer may have meant another amount, so that it must be checked before it is sent. */
export function isDoubtful(amount: Amount | MinorUnits | undefined): boolean {
  return typeof amount === "string" && (WHOLE.test(amount) || THOUSANDS.test(amount));
}

/** Refuses the amounts that do not fit a ledger with this scale, which is undefined if it is not known. */
export function checkAmounts(amounts: (Amount | MinorUnits | undefined)[], scale: number | undefined): void {
  for (const amount of amounts) {
    if (amount === undefined || amount instanceof MinorUnits) continue;
    if (WHOLE.test(amount) && scale !== 0) {
      const zeros = "0".repeat(scale ?? 1);
      const advice = `write quorate.minorUnits(${BigInt(amount)}n) for minor units, or "${amount}.${zeros}" for the unit of the asset`;
      throw new TypeError(`the amount ${amount} needs a name or a decimal point: ${advice}`);
    }
    if (scale === undefined) continue;
    const { fraction } = digitsOf(typeof amount === "string" ? amount.replace(SIGN, "") : amount);
    if (/[1-9]/.test(fraction.slice(scale)) || (scale < 3 && THOUSANDS.test(amount))) {
      throw new TypeError(`the amount ${amount} has more than the ${scale} decimal places of its ledger`);
    }
  }
}

export function placesOf(amount: Amount): number {
  return amount.split(".")[1]?.length ?? 0;
}

export function toDecimal(minor: string, scale: number): Amount {
  const digits = minor.replace("-", "").padStart(scale + 1, "0");
  return scale === 0 ? minor : `${minor.startsWith("-") ? "-" : ""}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

export function toOptionalDecimal(minor: string | null | undefined, scale: number): Amount | null {
  return minor == null ? null : toDecimal(minor, scale);
}
