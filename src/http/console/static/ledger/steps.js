// The buttons that capture, void and refund a payment or one of its postings, that take a refund back, and that record a dispute.
// A button offers only the postings for which the token permits its step.

import { html, useState } from '../vendor/preact.js';
import { mayAll } from '../identity.js';
import { Check, Dialog, Select } from '../parts.js';
import { nameOf, postingLabel, withAsset } from './elements.js';
import { Amount, BankFee, Fee, Force, Notes, bankFeeOf, feeOf, metadataOf, optionalAmount } from './forms.js';
import { distinct, hasMoved, isFee, isPaid, isRefund, postingId, referenceTo, transactionId, withParts, withoutParts } from './postings.js';
import { put, transferPath, useTransfer } from './requests.js';

const isHold = (row) => row.kind === 'hold' && row.status !== 'refused';
const leftOf = (row) => row.remaining ?? row.refundable ?? row.amount;

const mayWrite = ({ rows }) => mayAll('ledger:write', rows);
const mayForce = (target) => mayWrite(target) && mayAll('ledger:force', target.rows);

/**
 * Returns what a step can be taken for in one transaction, the whole first. `fits` says whether a posting is of
 * the right kind. A target has the `rows` that it changes, the `references` for `of`, and `single`
 * if it can take an amount.
 */
function targetsIn(postings, fits) {
  const open = postings.filter((row) => fits(row) && leftOf(row) !== '0');
  const payments = withoutParts(open);
  const reference = (row) => referenceTo(row, postings);
  // The receiver of a split can give it back alone. A fee has its own button for that.
  const targets = open.filter((row) => payments.includes(row) || (isPaid(row) && !isFee(row))).map((single) => ({
    id: postingId(single), label: postingLabel(single), references: [reference(single)], rows: withParts(single, open), single,
  }));
  if (payments.length < 2) return targets;
  // The id of the transaction would also stand for the postings that do not fit.
  const references = postings.every(fits) ? [transactionId(open[0].id)] : payments.map(reference);
  const label = open.every(isFee) ? 'All fees' : 'All postings';
  return [{ id: transactionId(open[0].id), label, references, rows: open }, ...targets];
}

/** Returns the targets in all transactions of a payment, such as in each of its captures. */
function targetsOf({ steps, transactions }, fits) {
  const own = new Set(steps);
  const each = transactions.map((postings) => targetsIn(postings, (row) => own.has(row) && fits(row))).filter((targets) => targets.length);
  return each.flat().map((target) => (each.length > 1 ? { ...target, label: `${transactionId(target.id)}: ${target.label}` } : target));
}

/** The list can be renewed while its form is open, so a place in it would not do. */
const chosen = (targets, id) => targets.find((target) => target.id === id) ?? targets[0];

function Choice({ targets, Fields }) {
  const [id, setId] = useState(null);
  const target = chosen(targets, id);
  const leavesOut = targets.some(({ rows }) => !target.rows.includes(rows[0]));
  return html`${targets.length > 1 && html`<div class="wide"><${Select} label="Applies to" name="target" value=${target.id}
      options=${Object.fromEntries(targets.map(({ id, label }) => [id, label]))}
      onChange=${(event) => setId(event.target.value)} /></div>`}
    ${leavesOut && html`<p class="notice">Postings that are not listed below stay as they are.</p>`}
    <${Fields} key=${target.id} ...${target} /><${Notes} />`;
}

/** `request` returns the postings to send for a target and the values of `Fields`. */
function Step({ title, main, targets, Fields, request, done }) {
  const transfer = useTransfer(done);
  const send = (values) => transfer(request(chosen(targets, values.target), values), metadataOf(values));
  return targets.length > 0 && html`<${Dialog} main=${main} title=${title} send=${send}>
    <${Choice} targets=${targets} Fields=${Fields} /><//>`;
}

const Effects = ({ rows, effect, amountOf = leftOf }) => html`<ul class="wide effects">${rows.map((row) => html`
  <li><b>${withAsset(amountOf(row), row.ledger)}</b> ${effect(row)} <small>${nameOf(row)}</small></li>`)}</ul>`;

const PartialAmount = ({ row }) => html`<div class="wide">
  <${Amount} ledger=${row.ledger} placeholder="all that is left" /></div>`;

function CaptureFields({ rows, single }) {
  const ledgers = distinct(rows.map((row) => row.ledger));
  return html`<${Effects} rows=${rows} effect=${(row) => `is held for ${row.credit_account}`} />
    ${single && html`<${PartialAmount} row=${single} /><${Check} label="Keep the rest held" name="keep" />`}
    ${ledgers.length === 1 && html`<${Fee} ledger=${ledgers[0]} isForSeveral=${!single} />`}`;
}

const capture = (target, values) => target.references.map((of) => ({
  kind: 'capture',
  of,
  amount: optionalAmount(values.amount, target.single?.ledger),
  keep: values.keep && true,
  fee: feeOf(values, target.rows[0].ledger),
}));

const VoidFields = ({ rows }) => html`
  <${Effects} rows=${rows} effect=${(row) => `becomes free again on ${row.debit_account}`} />`;

const release = (target) => target.references.map((of) => ({ kind: 'void', of }));

/** The two steps that can follow open holds. */
export function Settle({ payment, main, done }) {
  const holds = targetsOf(payment, isHold);
  const voidable = holds.filter(({ rows }) => mayAll('ledger:refund', rows));
  return html`<${Step} main=${main} title="Capture" targets=${holds.filter(mayWrite)} Fields=${CaptureFields} request=${capture} done=${done} />
    <${Step} title="Void" targets=${voidable} Fields=${VoidFields} request=${release} done=${done} />`;
}

/** A fee or split goes back with the fraction of its payment that is left, so what an earlier refund has kept of it stays. */
function returnOf(row, rows) {
  const [left, payment] = [BigInt(leftOf(row)), rows.find((other) => other.id === row.part_of)];
  if (!payment) return left;
  const share = BigInt(row.amount) - BigInt(row.amount) * BigInt(payment.refunded ?? 0) / BigInt(payment.amount);
  return share < left ? share : left;
}

/** The money that a refund or a reversal moves back. */
const Returns = ({ rows, single }) => html`<${Effects} rows=${rows} amountOf=${(row) => returnOf(row, rows)}
    effect=${(row) => `${single ? 'can go' : 'goes'} back from ${row.credit_account} to ${row.debit_account}`} />
  ${single && html`<${PartialAmount} row=${single} />`}
  ${single && rows.length > 1 && html`<p class="quiet">A part of the amount returns the same part of each fee and split above.</p>`}`;

const withoutFee = (rows) => rows.filter((row) => !isFee(row));

function ReturnsWithFee({ rows, single }) {
  const [keepsFee, setKeepsFee] = useState(false);
  return html`<${Returns} rows=${keepsFee ? withoutFee(rows) : rows} single=${single} />
    ${rows.some(isFee) && html`<${Check} label="Keep the fee" name="keep_fee" set=${setKeepsFee} />`}`;
}

const KeptFee = ({ rows, single }) => html`<${Returns} rows=${withoutFee(rows)} single=${single} />
  <input type="hidden" name="keep_fee" value="on" /><p class="quiet">The fee stays, because the token does not permit its account.</p>`;

const OptionalForce = (target) => mayForce(target) && html`<${Force} />`;

const RefundFields = (target) => html`<${mayAll('ledger:refund', target.rows) ? ReturnsWithFee : KeptFee} ...${target} />
  <${OptionalForce} ...${target} />`;

const ChargebackFields = (target) => html`<p>The bank has taken the money back, in spite of limits, freezes and closed accounts. This
  ${' '}opens a dispute.</p><${ReturnsWithFee} ...${target} />${target.single && html`<${BankFee} ledger=${target.single.ledger} />`}`;

const FeeFields = (target) => html`<p>Only the fee moves. The payer gets nothing back.</p><${Returns} ...${target} />
  <${OptionalForce} ...${target} />`;

function refund({ references, single }, { amount, keep_fee: keepsFee, force }) {
  // In reverse order, each account has the money that it gives back.
  return [...references].reverse().map((of) => ({
    kind: 'refund',
    of,
    amount: optionalAmount(amount, single?.ledger),
    keep_fee: keepsFee && true,
    force: force && true,
    chargeback: force && false,
  }));
}

const chargeback = (target, values) => refund(target, values).map((posting) => ({
  ...posting, chargeback: true, bank_fee: bankFeeOf(values, target.single?.ledger),
}));

/** The steps that can follow a payment. A fee that has outlasted its payment is no part of a refund. */
export function Refund({ payment, main, done }) {
  const isKept = (row) => isFee(row) && leftOf(row) !== '0'
    && !payment.steps.some((other) => other.id === row.part_of && leftOf(other) !== '0');
  const paid = targetsOf(payment, (row) => isPaid(row) && !isKept(row));
  const paysPayer = ({ rows }) => withoutParts(rows).every((row) => !row.role);
  const refundable = paid.filter((target) => mayAll(paysPayer(target) ? 'ledger:refund' : 'ledger:write', withoutFee(target.rows)));
  const disputable = paid.filter(paysPayer).filter(mayForce);
  const fees = targetsOf(payment, (row) => isPaid(row) && isFee(row)).filter(mayWrite);
  return html`<${Step} main=${main} title="Refund" targets=${refundable} Fields=${RefundFields} request=${refund} done=${done} />
    <${Step} title="Chargeback" targets=${disputable} Fields=${ChargebackFields} request=${chargeback} done=${done} />
    <${Step} title="Return fee" targets=${fees} Fields=${FeeFields} request=${refund} done=${done} />`;
}

// A chargeback that is taken back in this way was a mistake, so its dispute does not count as won.
const reverse = (target, values) => refund(target, values).map((posting) => ({ ...posting, reversal: true, chargeback: false }));
const win = (target, values) => refund(target, values).map((posting) => ({ ...posting, dispute: 'won' }));

const ReversalFields = (target) => html`<p>What you take back can be refunded again.</p><${Returns} ...${target} />
  <${OptionalForce} ...${target} />`;

const WinFields = (target) => html`<p>The chargeback is reversed, in spite of limits, freezes and closed accounts. The payment can
  ${' '}then be refunded again.</p><${Returns} ...${target} />`;

/** Returns the open chargebacks with their parts. */
const disputedIn = (postings) => postings.filter((row) => row.dispute === 'open').flatMap((row) => withParts(row, postings));

function LoseDispute({ targets, done }) {
  const ids = distinct(targets.map(({ id }) => transactionId(id)));
  const lose = ({ id = ids[0] }) => put(`${transferPath(id)}/dispute`, { dispute: 'lost' }).then(() => done());
  return ids.length > 0 && html`<${Dialog} title="Lose dispute" send=${lose}>
    ${ids.length > 1 && html`<div class="wide">
      <${Select} label="Chargeback" name="id" options=${Object.fromEntries(ids.map((id) => [id, id]))} /></div>`}
    <p class="wide">No money moves. The payer keeps what has not come back, and the dispute can no longer be won.</p><//>`;
}

/** The two ends of an open dispute. */
export function EndDispute({ payment, main, done }) {
  const disputed = disputedIn(payment.steps);
  const targets = targetsOf(payment, (row) => disputed.includes(row)).filter(mayForce);
  return html`<${Step} main=${main} title="Win dispute" targets=${targets} Fields=${WinFields} request=${win} done=${done} />
    <${LoseDispute} targets=${targets} done=${done} />`;
}

/** Takes back the refunds of the payment in one of its transactions, which has these `postings`. */
export function ReverseRefund({ payment, postings, done }) {
  const disputed = disputedIn(postings);
  const fits = (row) => hasMoved(row) && isRefund(row) && !disputed.includes(row);
  const targets = targetsOf({ ...payment, transactions: [postings] }, fits).filter(mayWrite);
  const title = postings.every(isFee) ? 'Reverse return' : 'Reverse refund';
  return html`<${Step} title=${title} targets=${targets} Fields=${ReversalFields} request=${reverse} done=${done} />`;
}
