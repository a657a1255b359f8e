// The buttons that adjust, capture, void and refund a payment or one of its postings, that take a refund back, and that record a dispute.
// A button offers only the postings for which the token permits its step.

import { html } from '../vendor/preact.js';
import { Dialog } from '../form.js';
import { mayAll } from '../identity.js';
import { Check, Field, Select, decimal, minorUnits } from '../parts.js';
import { nameOf, postingLabel, total, withAsset } from './elements.js';
import { Amount, Fee, Force, Notes, checkAccounts, effect, feeEffect, feeOf, metadataOf, positiveUnits } from './forms.js';
import { distinct, hasMoved, isFee, isPaid, isRefund, postingId, referenceTo, transactionId, withParts, withoutParts } from './postings.js';
import { getSteps, getTransaction, posting, transferPath } from './requests.js';

const isHold = (row) => row.kind === 'hold' && row.status !== 'refused';
const leftOf = (row) => BigInt(row.remaining ?? row.refundable ?? row.amount);
const hasRest = (row) => leftOf(row) > 0;

const mayWrite = ({ rows }) => mayAll('ledger:write', rows);
const mayForce = (target) => mayWrite(target) && mayAll('ledger:force', target.rows);
/** The node marks the payouts, which this token may not undo. */
const mayUndo = (rows) => mayAll('ledger:refund', rows) && !rows.some((row) => row.payout);

/**
 * Returns what a step can be taken for in one transaction, the whole first. `fits` says whether a posting is of
 * the right kind. A target has the `rows` that it changes, the `references` for `of`, all `postings` of the
 * transaction, and `single` if it can take an amount. `isOpen` says whether a posting can still have the step.
 */
function targetsIn(postings, fits, isOpen = hasRest) {
  const open = postings.filter((row) => fits(row) && isOpen(row));
  const payments = withoutParts(open);
  const reference = (row) => referenceTo(row, postings);
  // The receiver of a split can give it back alone. A fee has its own button for that.
  const targets = open.filter((row) => payments.includes(row) || (isPaid(row) && !isFee(row))).map((single) => ({
    id: postingId(single), label: postingLabel(single), references: [reference(single)], rows: withParts(single, open), postings, single,
  }));
  if (payments.length < 2) return targets;
  // The id of the transaction would also stand for the postings that do not fit.
  const references = postings.every(fits) ? [transactionId(open[0].id)] : payments.map(reference);
  const label = open.every(isFee) ? 'All fees' : 'All postings';
  return [{ id: transactionId(open[0].id), label, references, rows: open, postings }, ...targets];
}

/** Returns the targets in all transactions of a payment, such as in each of its captures. */
function targetsOf({ steps, transactions }, fits, isOpen) {
  const own = new Set(steps);
  const each = transactions.map((postings) => targetsIn(postings, (row) => own.has(row) && fits(row), isOpen))
    .filter((targets) => targets.length);
  return each.flat().map((target) => (each.length > 1 ? { ...target, label: `${transactionId(target.id)}: ${target.label}` } : target));
}

const chosen = (targets, values) => targets[values.target ?? 0];

/** Returns the targets with the present state of the chosen transaction. */
async function reread(values, targets) {
  const [{ id }] = chosen(targets, values).rows;
  const { postings, isPartial } = await getTransaction(id);
  const rows = new Map((isPartial ? (await getSteps(id)).data : postings).map((row) => [row.id, row]));
  const present = (row) => row && (rows.get(row.id) ?? row);
  return targets.map((target) => ({ ...target, rows: target.rows.map(present), single: present(target.single) }));
}

const factsOf = (targets, values) =>
  Object.fromEntries(chosen(targets, values).rows.map((row) => [`Left of ${row.id}`, withAsset(leftOf(row), row.ledger)]));

/** Returns the amount of `rows` in words, if each has the amount that `amountOf` gives it. */
const totalOf = (rows, amountOf) => total(rows.map((row) => ({ ...row, amount: amountOf(row) })));

/** The choice between a typed amount and all that is left. Several postings can only be taken whole. */
function HowMuch({ target: { rows, single }, values }) {
  const isTyped = !values.all;
  return html`${single && html`<div class="wide"><${Amount} key=${isTyped} ledger=${single.ledger} required
      ...${!isTyped && { disabled: true, value: decimal(leftOf(single), single.ledger.scale) }} /></div>`}
    ${(!values.excess || rows.some(hasRest)) && html`
      <${Check} label=${`All that is left: ${totalOf(rows, leftOf)}`} name="all" disabled=${Boolean(values.excess)} />`}`;
}

/** Returns the amount that a step takes of each posting that is no part of another. */
function amountsOf({ rows, single }, values) {
  if (!values.excess && !withoutParts(rows).some(hasRest)) throw new Error('Nothing is left.');
  if (values.all) return leftOf;
  if (!single) throw new Error('Choose "All that is left", or one posting under "Applies to".');
  const units = positiveUnits(values.amount, single.ledger);
  if (!values.excess && units > leftOf(single)) throw new Error(`Only ${withAsset(leftOf(single), single.ledger)} is left.`);
  return () => units;
}

/**
 * `Fields` gets the chosen target and the values. `plan` gets them with the result of `amountsOf`, and returns the `postings` to send, their
 * `effects`, and possibly a `text` and a function to `verify` them. A step that `takesAll` leaves any amount to its `Fields`.
 * Further properties replace those of the form.
 */
function Step({ title, noun, main, targets, about, Fields, takesAll, plan, ...ofForm }) {
  const fields = (values, all) => {
    const target = chosen(all, values);
    const leavesOut = all.some(({ rows }) => !target.rows.includes(rows[0]));
    return html`${about && html`<p>${about}</p>`}
      ${all.length > 1 && html`<div class="wide"><${Select} label="Applies to" name="target" options=${all.map(({ label }) => label)} /></div>`}
      ${leavesOut && html`<p class="notice">Postings that are not listed below stay as they are.</p>`}
      <fieldset key=${target.id}>${!takesAll && html`<${HowMuch} ...${{ target, values }} />`}
        ${Fields && html`<${Fields} ...${{ target, values }} />`}</fieldset><${Notes} />`;
  };
  const planned = (values, all) => {
    const target = chosen(all, values);
    const amountOf = amountsOf(target, { all: takesAll, ...values });
    const { postings, ...change } = plan(target, values, amountOf);
    // With its amount in the request, a step cannot take more or less than the form has shown.
    const amount = target.single && !takesAll ? decimal(amountOf(target.single), target.single.ledger.scale) : undefined;
    return {
      text: `the ${noun} of ${totalOf(withoutParts(target.rows), amountOf)} for ${transactionId(target.id)}`,
      ...change,
      request: posting(postings.map((one) => ({ amount, ...one })), metadataOf(values)),
    };
  };
  return targets.length > 0 && html`
    <${Dialog} ...${{ main, title, fields, reread }} subject=${targets} facts=${factsOf} plan=${planned} ...${ofForm} />`;
}

const rowEffect = (row, units, words) => effect(withAsset(units, row.ledger), words, nameOf(row));

const OptionalForce = ({ target }) => mayForce(target) && html`<${Force} />`;

function CaptureFields({ target, values }) {
  const { rows, single } = target;
  const ledgers = distinct(rows.map((row) => row.ledger));
  return html`${single && !values.all && html`<${Check} label="Keep the rest held" name="keep" />
      <${Check} label="Allow more than is held" name="excess" />${values.excess && html`<${OptionalForce} target=${target} />`}`}
    ${ledgers.length === 1 && html`<${Fee} ledger=${ledgers[0]} values=${values} isForSeveral=${!single} />`}`;
}

const LateCaptureFields = ({ target, values }) => html`<input type="hidden" name="excess" value="on" />
  <${OptionalForce} target=${target} /><${Fee} ledger=${target.single.ledger} values=${values} />`;

function capture({ rows, references }, values, amountOf) {
  const [{ ledger }] = rows;
  const { keep, excess, force } = values;
  const fee = feeOf(values, ledger);
  const effectsOf = (row) => {
    const rest = leftOf(row) - amountOf(row);
    return [
      rowEffect(row, amountOf(row), `moves from ${row.debit_account} to ${row.credit_account}`),
      rest < 0 && rowEffect(row, -rest, `of it is not held, and comes from the free money of ${row.debit_account}`),
      fee && feeEffect(fee, row.credit_account, ledger),
      rest > 0 && rowEffect(row, rest, `${keep ? 'stays held' : 'becomes free again'} on ${row.debit_account}`),
    ].filter(Boolean);
  };
  return {
    postings: references.map((of) => ({ kind: 'capture', of, keep: keep && true, excess: excess && true, force: force && true, fee })),
    effects: rows.flatMap(effectsOf),
    verify: () => checkAccounts([fee?.account], ledger),
  };
}

const release = ({ rows, references }) => ({
  postings: references.map((of) => ({ kind: 'void', of })),
  effects: rows.map((row) => rowEffect(row, leftOf(row), `becomes free again on ${row.debit_account}`)),
});

/** The two steps that can follow open holds. */
export function Settle({ payment, main }) {
  const holds = targetsOf(payment, isHold);
  return html`<${Step} main=${main} title="Capture" noun="capture" targets=${holds.filter(mayWrite)} Fields=${CaptureFields} plan=${capture} />
    <${Step} title="Void" noun="void" targets=${holds.filter(({ rows }) => mayUndo(rows))} takesAll plan=${release} />`;
}

/** Adds the amount that was captured so far to each target. No remainder shows that someone else has just captured an ended hold. */
const withCaptured = (targets, steps) => targets.map((target) => {
  const captures = steps.filter((row) => row.kind === 'capture' && hasMoved(row) && row.of_id === target.single.id);
  return { ...target, captured: withAsset(captures.reduce((sum, row) => sum + BigInt(row.amount), 0n), target.single.ledger) };
});

const rereadCaptured = async (values, targets) => withCaptured(targets, (await getSteps(chosen(targets, values).single.id)).data);

const capturedOf = (targets, values) => ({ Captured: chosen(targets, values).captured });

/** Captures a hold that has ended, among the `postings` of one transaction. */
export function LateCapture({ payment, postings }) {
  const ended = targetsOf({ ...payment, transactions: [postings] }, isHold, (row) => row.status !== 'held');
  const targets = withCaptured(ended.filter(({ single }) => single).filter(mayWrite), payment.steps);
  return html`<${Step} title="Capture after the end" noun="capture" targets=${targets} Fields=${LateCaptureFields} plan=${capture}
    reread=${rereadCaptured} facts=${capturedOf}
    about="Nothing is held any more. The amount is charged in addition to any earlier capture." />`;
}

const ADJUSTMENTS = { raise: 'Raise by', lower: 'Lower by', set: 'Set to' };

const AdjustFields = ({ target }) => html`<${Select} label="Change" name="how" options=${ADJUSTMENTS} />
  <${Amount} ledger=${target.single.ledger} placeholder="empty for no change" />
  <div class="wide"><${Field} label="Expires in" name="expires_in" placeholder="such as 7d; empty to keep the end" /></div>
  <${OptionalForce} target=${target} />`;

/** Returns the field of the request for the amount that was typed, and what the hold then reserves. */
function adjustmentOf(hold, { how, amount = '' }) {
  const [{ ledger }, left] = [hold, leftOf(hold)];
  if (!amount.trim()) return { after: left };
  if (how === 'set') {
    const after = minorUnits(amount, ledger.scale);
    return { field: { amount: decimal(after, ledger.scale) }, after };
  }
  const change = positiveUnits(amount, ledger) * (how === 'lower' ? -1n : 1n);
  if (left + change < 0) throw new Error(`Only ${withAsset(left, ledger)} is left.`);
  return { field: { change: decimal(change, ledger.scale) }, after: left + change };
}

function adjust({ id, single: hold, references: [of] }, values) {
  const { field, after } = adjustmentOf(hold, values);
  const [change, duration] = [after - leftOf(hold), values.expires_in?.trim() || undefined];
  if (!field && !duration) throw new Error('Enter an amount or a new end.');
  const until = duration ? `, until ${duration} from now` : '';
  return {
    text: `the adjustment of ${transactionId(id)} to ${withAsset(after, hold.ledger)}`,
    postings: [{ kind: 'adjust', of, ...field, expires_in: duration, force: values.force && true }],
    effects: [
      change > 0 && rowEffect(hold, change, `more is held on ${hold.debit_account}`),
      change < 0 && rowEffect(hold, -change, `becomes free again on ${hold.debit_account}`),
      after > 0 ? rowEffect(hold, after, `is then held for ${hold.credit_account}${until}`) : 'The hold ends.',
    ].filter(Boolean),
  };
}

/** Changes one open hold. */
export const Adjust = ({ payment }) => html`<${Step} title="Adjust" noun="adjustment" takesAll Fields=${AdjustFields} plan=${adjust}
  targets=${targetsOf(payment, isHold).filter(({ single }) => single).filter(mayWrite)} />`;

/**
 * Returns the line for a fee or a split, which goes back with the same fraction as its `payment`. An earlier refund can have kept some of it.
 * The node rounds several parts together, and evens this out in the last refund, so it can arrive at a slightly different amount.
 */
function partEffect(row, payment, units, postings) {
  const [paid, refunded, left] = [BigInt(payment.amount), BigInt(payment.refunded ?? 0), leftOf(row)];
  const partOf = (sum) => BigInt(row.amount) * sum / paid;
  const share = partOf(refunded + units) - partOf(refunded);
  const isRoundedAlone = withParts(payment, postings).at(-1).id === row.id && (units < leftOf(payment) || share >= left);
  return html`${units < paid && !isRoundedAlone && 'about '}${returnEffect(row, share < left ? share : left)}`;
}

const returnEffect = (row, units) => rowEffect(row, units, `goes back from ${row.credit_account} to ${row.debit_account}`);

const withoutFee = (rows) => rows.filter((row) => !isFee(row));

/** Plans a refund or a reversal. Each of its postings gets the further `fields`. */
function refund({ rows, references, postings }, { keep_fee: keepsFee, force }, amountOf, fields) {
  const effectOf = (row) => {
    const payment = rows.find((other) => other.id === row.part_of);
    return payment ? partEffect(row, payment, amountOf(payment), postings) : returnEffect(row, amountOf(row));
  };
  const common = { kind: 'refund', keep_fee: keepsFee && true, force: force && true, chargeback: force && false, ...fields };
  return {
    // In reverse order, each account has the money that it gives back.
    postings: [...references].reverse().map((of) => ({ ...common, of })),
    effects: (keepsFee ? withoutFee(rows) : rows).map(effectOf),
  };
}

const KeepFee = ({ target: { rows } }) => rows.some(isFee) && html`<${Check} label="Keep the fee" name="keep_fee" />`;

const RefundFields = ({ target }) => html`${mayUndo(target.rows) ? html`<${KeepFee} target=${target} />` : html`
    <input type="hidden" name="keep_fee" value="on" /><p class="quiet">The fee stays, because the token does not permit its account.</p>`}
  <${OptionalForce} target=${target} />`;

const ChargebackFields = ({ target }) => html`<${KeepFee} target=${target} />${target.single && html`
  <${Amount} ledger=${target.single.ledger} label="Fee of the bank" name="bank_fee" placeholder="none" />
  <${Field} label="Account for that fee" name="bank_fee_account" autocapitalize="off" />`}`;

function chargeback(target, values, amountOf) {
  const { bank_fee: typed, bank_fee_account: account } = values;
  if (!typed && !account) return refund(target, values, amountOf, { chargeback: true });
  if (!typed || !account) throw new Error('The fee of the bank needs an amount and an account.');
  const { ledger, credit_account: payee } = target.single;
  const units = positiveUnits(typed, ledger);
  const { postings, effects } = refund(target, values, amountOf, { chargeback: true, bank_fee: { account, amount: decimal(units, ledger.scale) } });
  return {
    postings,
    effects: [...effects, effect(withAsset(units, ledger), `moves from ${payee} to ${account}`, 'fee of the bank')],
    verify: () => checkAccounts([account], ledger),
  };
}

/** The steps that can follow a payment. A fee that has outlasted its payment is no part of a refund. */
export function Refund({ payment, main }) {
  const isKept = (row) => isFee(row) && leftOf(row) > 0 && !payment.steps.some((other) => other.id === row.part_of && leftOf(other) > 0);
  const paid = targetsOf(payment, (row) => isPaid(row) && !isKept(row));
  const paysPayer = ({ rows }) => withoutParts(rows).every((row) => !row.role);
  const refundable = paid.filter((target) => (paysPayer(target) ? mayUndo(withoutFee(target.rows)) : mayWrite({ rows: withoutFee(target.rows) })));
  const fees = targetsOf(payment, (row) => isPaid(row) && isFee(row)).filter(mayWrite);
  return html`<${Step} main=${main} title="Refund" noun="refund" targets=${refundable} Fields=${RefundFields} plan=${refund} />
    <${Step} title="Chargeback" noun="chargeback" targets=${paid.filter(paysPayer).filter(mayForce)} Fields=${ChargebackFields} plan=${chargeback}
      about="The bank has taken the money back, in spite of limits, freezes and closed accounts. This opens a dispute." />
    <${Step} title="Return fee" noun="return" targets=${fees} Fields=${OptionalForce} plan=${refund}
      about="Only the fee moves. The payer gets nothing back." />`;
}

// A chargeback that is taken back in this way was a mistake, so its dispute does not count as won.
const reverse = (target, values, amountOf) => refund(target, values, amountOf, { reversal: true, chargeback: false });
const win = (target, values, amountOf) => refund(target, values, amountOf, { dispute: 'won' });

/** Returns the open chargebacks with their parts. */
const disputedIn = (postings) => postings.filter((row) => row.dispute === 'open').flatMap((row) => withParts(row, postings));

function LoseDispute({ targets }) {
  const ids = distinct(targets.map(({ id }) => transactionId(id)));
  const plan = ({ id = ids[0] }) => ({
    text: `the loss of the dispute ${id}`,
    request: { method: 'PUT', path: `${transferPath(id)}/dispute`, value: { dispute: 'lost' } },
  });
  return ids.length > 0 && html`<${Dialog} title="Lose dispute" plan=${plan}>
    ${ids.length > 1 && html`<div class="wide">
      <${Select} label="Chargeback" name="id" options=${Object.fromEntries(ids.map((id) => [id, id]))} /></div>`}
    <p class="wide">No money moves. The payer keeps what has not come back, and the dispute can no longer be won.</p><//>`;
}

/** The two ends of an open dispute. */
export function EndDispute({ payment, main }) {
  const disputed = disputedIn(payment.steps);
  const targets = targetsOf(payment, (row) => disputed.includes(row)).filter(mayForce);
  return html`<${Step} main=${main} title="Win dispute" noun="win" targets=${targets} plan=${win}
      about="The chargeback is reversed, in spite of limits, freezes and closed accounts. The payment can then be refunded again." />
    <${LoseDispute} targets=${targets} />`;
}

/** Takes back the refunds of the payment in one of its transactions, which has these `postings`. */
export function ReverseRefund({ payment, postings }) {
  const disputed = disputedIn(postings);
  const fits = (row) => hasMoved(row) && isRefund(row) && !disputed.includes(row);
  const targets = targetsOf({ ...payment, transactions: [postings] }, fits).filter(mayWrite);
  return html`<${Step} title=${postings.every(isFee) ? 'Reverse return' : 'Reverse refund'} noun="reversal" targets=${targets}
    Fields=${OptionalForce} plan=${reverse} about="What you take back can be refunded again." />`;
}
