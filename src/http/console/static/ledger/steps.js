// The buttons that capture, void and refund a payment, or one of its postings.

import { html, useState } from '../vendor/preact.js';
import { Check, Dialog, Select } from '../parts.js';
import { nameOf, postingLabel, withAsset } from './elements.js';
import { Amount, Fee, Force, Notes, feeOf, metadataOf, optionalAmount } from './forms.js';
import { distinct, hasMoved, postingId, referenceTo, transactionId } from './postings.js';
import { useTransfer } from './requests.js';

const isHold = (row) => row.kind === 'hold' && row.status !== 'refused';
const isFee = (row) => row.role === 'fee';
const leftOf = (row) => row.remaining ?? row.refundable ?? row.amount;

/**
 * Returns what a step can be taken for, the whole payment first. `fits` says whether a posting is of
 * the right kind. A target has the `rows` that it changes, and `single` if it can take an amount.
 */
function targetsOf(postings, fits) {
  const isOpen = (row) => fits(row) && leftOf(row) !== '0';
  const open = postings.filter(isOpen);
  const targets = open.map((single) => {
    const { of, rows } = referenceTo(single, postings);
    return { id: postingId(single), label: postingLabel(single), of, rows: rows.filter(isOpen), single };
  });
  if (!open.length || targets[0].rows.length === open.length) return targets;
  // The node refuses the id of a transaction that also has postings of another kind.
  const of = postings.every(fits) ? transactionId(open[0].id) : undefined;
  return [{ id: 'whole', label: 'The whole payment', of, rows: open }, ...targets];
}

const referencesOf = ({ of, rows }) => (of ? [of] : rows.map(postingId));

/** The list can be renewed while its form is open, so a place in it would not do. */
const chosen = (targets, id) => targets.find((target) => target.id === id) ?? targets[0];

function Choice({ targets, Fields }) {
  const [id, setId] = useState(null);
  const target = chosen(targets, id);
  return html`${targets.length > 1 && html`<div class="wide"><${Select} label="Applies to" name="target" value=${target.id}
      options=${Object.fromEntries(targets.map(({ id, label }) => [id, label]))}
      onChange=${(event) => setId(event.target.value)} /></div>`}
    ${target !== targets[0] && html`<p class="notice">Postings that are not listed below stay as they are.</p>`}
    <${Fields} key=${target.id} ...${target} /><${Notes} />`;
}

/** `request` returns the postings to send for a target and the values of `Fields`. */
function Step({ title, main, targets, Fields, request, done }) {
  const transfer = useTransfer(done);
  const send = (values) => transfer(request(chosen(targets, values.target), values), metadataOf(values));
  return targets.length > 0 && html`<${Dialog} main=${main} title=${title} send=${send}>
    <${Choice} targets=${targets} Fields=${Fields} /><//>`;
}

const Effects = ({ rows, effect }) => html`<ul class="wide effects">${rows.map((row) => html`
  <li><b>${withAsset(leftOf(row), row.ledger)}</b> ${effect(row)} <small>${nameOf(row)}</small></li>`)}</ul>`;

const PartialAmount = ({ row }) => html`<div class="wide">
  <${Amount} ledger=${row.ledger} placeholder="all that is left" /></div>`;

function CaptureFields({ rows, single }) {
  const ledgers = distinct(rows.map((row) => row.ledger));
  return html`<${Effects} rows=${rows} effect=${(row) => `is held for ${row.credit_account}`} />
    ${single && html`<${PartialAmount} row=${single} /><${Check} label="Keep the rest held" name="keep" />`}
    ${ledgers.length === 1 && html`<${Fee} ledger=${ledgers[0]} payer=${single ? 'the payee' : 'each posting'} />`}`;
}

const capture = (target, values) => referencesOf(target).map((of) => ({
  kind: 'capture',
  of,
  amount: optionalAmount(values.amount, target.single?.ledger),
  keep: values.keep && true,
  fee: feeOf(values, target.rows[0].ledger),
}));

const VoidFields = ({ rows }) => html`
  <${Effects} rows=${rows} effect=${(row) => `becomes free again on ${row.debit_account}`} />`;

const release = (target) => referencesOf(target).map((of) => ({ kind: 'void', of }));

/** The two steps that can follow open holds. */
export function Settle({ postings, main, done }) {
  const common = { targets: targetsOf(postings, isHold), done };
  return html`<${Step} main=${main} title="Capture" Fields=${CaptureFields} request=${capture} ...${common} />
    <${Step} title="Void" Fields=${VoidFields} request=${release} ...${common} />`;
}

const withoutFees = (rows) => rows.filter((row) => !isFee(row));

function RefundFields({ rows, single }) {
  const [keepsFee, setKeepsFee] = useState(false);
  const returned = keepsFee ? withoutFees(rows) : rows;
  return html`<${Effects} rows=${returned}
      effect=${(row) => `${single ? 'can go' : 'goes'} back from ${row.credit_account} to ${row.debit_account}`} />
    ${single && html`<${PartialAmount} row=${single} />`}
    ${single && returned.length > 1 && html`<p class="quiet">A part of the payment returns the same part of each fee and split above.</p>`}
    ${rows.some(isFee) && !rows.every(isFee) && html`<${Check} label="Keep the fee" name="keep_fee" set=${setKeepsFee} />`}
    <${Force} />`;
}

function refund({ of, rows, single }, { amount, keep_fee: keepsFee, force }) {
  // In reverse order, each account has the money that it gives back.
  return referencesOf({ of, rows: keepsFee ? withoutFees(rows) : rows }).reverse().map((of) => ({
    kind: 'refund',
    of,
    amount: optionalAmount(amount, single?.ledger),
    keep_fee: keepsFee && true,
    force: force && true,
  }));
}

export const Refund = ({ postings, ...rest }) => html`
  <${Step} title="Refund" targets=${targetsOf(postings, hasMoved)} Fields=${RefundFields} request=${refund} ...${rest} />`;
