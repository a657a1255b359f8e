// What the postings of a payment mean together. None of them stands for the whole: a cart has one
// for each seller, an exchange one for each currency, and a fee can lack its role.

/** In `of`, this is the number of a posting, and never a payee. */
const NUMBER = /^([1-9]\d{0,2}|1000)$/;

export const distinct = (values) => [...new Set(values)];

/** `o77/2` is the second posting of `o77`. */
export const transactionId = (id) => id.split('/')[0];

/** The id of a transaction stands for all postings, so the first one needs its number. */
export const postingId = ({ id }) => (id.includes('/') ? id : `${id}/1`);

export const hasMoved = (row) => row.status === 'posted' && row.kind !== 'void';

/** Returns the ids of the payments that `rows` capture, void or refund. */
export const originsOf = (rows) => distinct(rows.filter((row) => row.of).map((row) => transactionId(row.of)));

export const mergedMetadata = (rows) => Object.assign({}, ...rows.map((row) => row.metadata));

/** Returns the postings that give a payment its amount and its state. */
export function principal(rows) {
  const ids = new Set(rows.map((row) => row.id));
  const own = rows.filter((row) => !ids.has(row.part_of));
  // The node keeps only the first posting and the cause of a refused transaction.
  if (own.some((row) => row.status === 'refused')) return own.slice(-1);
  // Beside other postings, a void only frees the money for them.
  const others = own.filter((row) => row.kind !== 'void');
  return others.length ? others : own;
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

/** Returns the value of `of` for one of `postings`, and the postings that it stands for. */
export function referenceTo(row, postings) {
  const id = transactionId(row.id);
  const rows = postings.filter((other) => other === row || other.part_of === row.id);
  const hasOwnName = row.name && postings.every((other) => other === row || other.name !== row.name);
  if (hasOwnName) return { of: `${id}/${row.name}`, rows };
  if (rows.length > 1 && rows.length === postings.length) return { of: id, rows };
  // The payee can take the place of a name. A number would leave out the fee and the splits.
  const payee = row.credit_account;
  const hasOwnPayee = postings.every((other) => other.name !== payee && (other === row || other.credit_account !== payee));
  if (rows.length > 1 && hasOwnPayee && !NUMBER.test(payee)) return { of: `${id}/${payee}`, rows };
  return { of: postingId(row), rows: [row] };
}
