// What the postings of a payment mean together. None of them stands for the whole: a cart has one
// for each seller, an exchange one for each currency, and a fee can lack its role.

export const distinct = (values) => [...new Set(values)];

/** `o77/2` is the second posting of `o77`. */
export const transactionId = (id) => id.split('/')[0];

/** The id of a transaction stands for all postings, so the first one needs its number. */
export const postingId = ({ id }) => (id.includes('/') ? id : `${id}/1`);

export const hasMoved = (row) => row.status === 'posted' && row.kind !== 'void';

export const isPaid = (row) => hasMoved(row) && row.kind !== 'refund';

export const isAdjustment = (row) => row.kind === 'adjust';

/** The remainder of a hold does not tell this, because adjustments change it too. */
export const isPartlyCaptured = (row, steps) =>
  row.status === 'held' && steps.some((step) => step.kind === 'capture' && hasMoved(step) && step.of_id === row.id);

export const isFee = (row) => row.role === 'fee';

/** A reversal has the kind `refund` too. */
export const isRefund = (row) => row.kind === 'refund' && !row.reversal;

export const isFeeReturn = (row) => isRefund(row) && isFee(row);

/** Returns the dates that the node has given to `rows`. It gives none if the metadata is in a missing period file. */
export const datesOf = (rows) => distinct(rows.map((row) => row.date).filter(Boolean));

export const mergedMetadata = (rows) => Object.assign({}, ...rows.map((row) => row.metadata));

/** Leaves out the fees and splits whose payment is among `rows`. */
export function withoutParts(rows) {
  const ids = new Set(rows.map((row) => row.id));
  return rows.filter((row) => !ids.has(row.part_of));
}

/** Returns `row` with its fee and splits. */
export const withParts = (row, postings) => postings.filter((other) => other === row || other.part_of === row.id);

/** Returns the postings that give a payment its amount and its state. */
export function principal(rows) {
  const own = withoutParts(rows);
  // The node keeps only the first posting and the cause of a refused transaction.
  if (own.some((row) => row.status === 'refused')) return own.slice(-1);
  // Beside other postings, a void or an adjustment only prepares the money for them.
  const withoutAdjustments = own.filter((row) => !isAdjustment(row));
  return [withoutAdjustments.filter((row) => row.kind !== 'void'), withoutAdjustments].find((some) => some.length) ?? own;
}

/** Returns what each account gains or loses by the amounts in `field`. */
export function netOf(rows, field = 'amount') {
  const accounts = new Map();
  const add = (id, ledger, units) => accounts.set(id, { id, ledger, units: (accounts.get(id)?.units ?? 0n) + units });
  for (const row of rows) {
    add(row.debit_account, row.ledger, -BigInt(row[field]));
    add(row.credit_account, row.ledger, BigInt(row[field]));
  }
  return [...accounts.values()];
}

/**
 * Returns the total of `field` for each ledger. Money that an account passes on counts once. Money
 * that goes in a circle would not count at all, so the total is at least the largest posting.
 */
export function totalsOf(rows, field = 'amount') {
  const counted = rows.filter((row) => row[field] != null);
  return distinct(counted.map((row) => row.ledger)).map((ledger) => {
    const own = counted.filter((row) => row.ledger === ledger);
    const gained = netOf(own, field).reduce((sum, { units }) => (units > 0 ? sum + units : sum), 0n);
    return { ledger, units: own.map((row) => BigInt(row[field])).reduce((a, b) => (a > b ? a : b), gained) };
  });
}

/** Returns the value of `of` for one of `postings` with its parts. */
export const referenceTo = (row, postings) => (withParts(row, postings).length > 1 ? `${postingId(row)}.all` : postingId(row));
