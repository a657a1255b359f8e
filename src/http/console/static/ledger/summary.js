// A payment as a whole: the transaction that began it, and all steps that have followed.

import { distinct, isPaid, transactionId } from './postings.js';

/** Returns a map from each result of `keyOf` to its rows, in their order. */
function groupBy(rows, keyOf) {
  const groups = new Map();
  for (const row of rows) {
    if (!groups.has(keyOf(row))) groups.set(keyOf(row), []);
    groups.get(keyOf(row)).push(row);
  }
  return groups;
}

/**
 * Returns the payments in a list of steps, which begins with the oldest. The node joins orders that one transaction captures or
 * refunds, but each of them has a state of its own. A payment has an `id`, its `steps`, and the whole `transactions` of these.
 */
export function paymentsIn(steps) {
  const transactions = groupBy(steps, (row) => transactionId(row.id));
  const paymentIds = new Map();
  for (const [id, postings] of transactions) {
    const inherited = (row) => paymentIds.get(row.of_id);
    const hasRefund = postings.some((row) => row.kind === 'refund');
    let current = postings.map(inherited).find(Boolean) ?? id;
    for (const row of postings) {
      // An ordinary posting beside a capture or a void is a fee or a final price. Beside a refund, it is a new payment.
      current = inherited(row) ?? (hasRefund && !row.role ? id : current);
      paymentIds.set(row.id, current);
    }
  }
  return [...groupBy(steps, (row) => paymentIds.get(row.id))].map(([id, own]) => ({
    id,
    steps: own,
    transactions: distinct(own.map((row) => transactions.get(transactionId(row.id)))),
  }));
}

/** The fee that a bank charges for a chargeback belongs to no posting. */
const isBankFee = (row) => row.role === 'fee' && !row.part_of;

/** Returns the postings that say what the payer has paid or reserved. Without any, these are the postings that began the payment. */
export function chargesOf({ steps, transactions }) {
  const charges = steps.filter((row) => (isPaid(row) && !isBankFee(row)) || row.status === 'held');
  return charges.length ? charges : transactions[0].filter((row) => steps.includes(row));
}

/** Returns the charges with the amounts that add up to the payment. The captured part of an open hold must not count twice. */
export const amountsOf = (payment) => chargesOf(payment).map((row) => (row.status === 'held' ? { ...row, amount: row.remaining } : row));

/** Returns the postings that describe the payment by their metadata, such as the hold with the number of the order. */
export const describedBy = (payment) => [...payment.transactions[0].filter((row) => payment.steps.includes(row)), ...chargesOf(payment)];
