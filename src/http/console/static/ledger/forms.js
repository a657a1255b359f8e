// The buttons that change a ledger, with their forms.

import { html, useState } from '../vendor/preact.js';
import { Check, Dialog, Field, address, minor, money, useData } from '../parts.js';
import { pairsOf, withAsset } from './elements.js';
import { get, patch, post, useTransfer } from './requests.js';

const SUGGESTIONS = 10;

const optionalAmount = (text, ledger) => (text ? minor(text, ledger.scale) : undefined);

const Amount = ({ ledger, label = 'Amount', name = 'amount', ...rest }) => html`
  <${Field} label=${`${label} in ${ledger.asset}`} name=${name} inputmode="decimal" ...${rest} />`;

/** An input for an account that suggests existing ones, with the money that they can spend. */
function AccountField({ ledger, ...rest }) {
  const [prefix, setPrefix] = useState(null);
  const load = async () =>
    prefix !== null && get('/v1/accounts', { ledger: ledger.id, prefix, limit: SUGGESTIONS });
  const { data } = useData(load, [prefix]);
  const suggest = (event) => setPrefix(event.target.value);
  return html`<${Field} ...${rest} list=${rest.name} onFocus=${suggest} onInput=${suggest} />
    <datalist id=${rest.name}>${data?.data?.map(({ id, available, spendable, closed }) => html`
      <option value=${id}>${closed ? 'closed' : money(spendable ?? available, ledger.scale)}</option>`)}
    </datalist>`;
}

const Notes = () => html`<${Field} label="Note" name="note" />
  <${Field} label="Metadata" name="pairs" placeholder="such as order=77" />`;

const metadataOf = ({ note, pairs }) =>
  ({ ...Object.fromEntries(pairsOf(pairs)), ...(note && { note }) });

function Fee({ ledger }) {
  const [hasFee, setHasFee] = useState(false);
  return html`<${Check} label="Take a fee from the payee" set=${setHasFee} />
    ${hasFee && html`<${Field} label="Share in %" name="share" inputmode="decimal" />
      <${Amount} ledger=${ledger} label="Fixed fee" name="fixed" />
      <${AccountField} ledger=${ledger} label="Fee account" name="fee_account" required />
      <label>Round the share<select name="remainder">
        <option value="payee">down</option><option value="fee">up</option></select></label>`}`;
}

const feeOf = ({ fee_account: account, fixed, share, remainder }, ledger) => account && {
  account,
  amount: optionalAmount(fixed, ledger),
  ...(share && { share: `${share.trim().replace(/\s*%$/, '')}%`, remainder }),
};

function TransferFields({ ledger, from }) {
  const [isAll, setAll] = useState(false);
  const [isHold, setHold] = useState(false);
  return html`
    <${AccountField} ledger=${ledger} label="From (debit)" name="debit_account" defaultValue=${from} required />
    <${AccountField} ledger=${ledger} label="To (credit)" name="credit_account" required />
    <${Amount} ledger=${ledger} label=${isAll ? 'Maximum' : 'Amount'} required=${!isAll}
      placeholder=${isAll ? 'none' : ''} />
    <${Check} label="All that is available, without credit" name="all" set=${setAll} />
    <${Check} label="Only hold the money" name="held" set=${setHold} />
    ${isHold && html`<div class="wide">
      <${Field} label="Expires in" name="expires_in" placeholder="such as 7d; empty for never" /></div>`}
    ${!isAll && !isHold && html`<${Fee} ledger=${ledger} />`}<${Notes} />`;
}

export function NewTransfer({ ledger, from, done }) {
  const transfer = useTransfer(done);
  const send = (values) => {
    const amount = optionalAmount(values.amount, ledger);
    return transfer({
      debit_account: values.debit_account,
      credit_account: values.credit_account,
      ...(values.all ? { amount: 'available', max_amount: amount } : { amount }),
      ...(values.held && { kind: 'hold', expires_in: values.expires_in || undefined }),
      fee: feeOf(values, ledger),
      metadata: metadataOf(values),
    });
  };
  return html`<${Dialog} main title="New transfer" label="Send" send=${send}>
    <${TransferFields} ledger=${ledger} from=${from} /><//>`;
}

/** The id of a transaction stands for all postings. Its first posting has a name of its own. */
export const postingId = ({ id }) => (id.includes('/') ? id : `${id}/1`);

/** The two steps that can follow an open hold. */
export function Settle({ row, main, done }) {
  const { ledger, remaining } = row;
  const transfer = useTransfer(done);
  const of = postingId(row);
  const capture = (values) => {
    const fee = feeOf(values, ledger);
    // The node calculates a fee only from a stated amount.
    const amount = optionalAmount(values.amount, ledger) ?? (fee && remaining);
    const keep = values.keep && true;
    return transfer({ kind: 'capture', of, amount, keep, fee, metadata: metadataOf(values) });
  };
  const release = (values) => transfer({ kind: 'void', of, metadata: metadataOf(values) });
  return html`<${Dialog} main=${main} title="Capture" send=${capture}>
      <p>${withAsset(remaining, ledger)} is held for ${row.credit_account}.</p>
      <${Amount} ledger=${ledger} placeholder="all that is left" />
      <${Check} label="Keep the rest held" name="keep" /><${Fee} ledger=${ledger} /><${Notes} /><//>
    <${Dialog} title="Void" send=${release}>
      <p>${withAsset(remaining, ledger)} becomes free again on ${row.debit_account}.</p><${Notes} /><//>`;
}

function RefundFields({ row, transaction }) {
  const [isWhole, setWhole] = useState(false);
  const left = withAsset(row.refundable ?? row.amount, row.ledger);
  return html`<p>Up to ${left} can go back from ${row.credit_account} to ${row.debit_account}.</p>
    <div class="wide">
      <${Amount} ledger=${row.ledger} placeholder="all that is left" disabled=${isWhole} /></div>
    ${transaction && html`<${Check} label="Refund all postings, including fees" name="whole" set=${setWhole} />`}
    <${Notes} />`;
}

/** `transaction` is the id of the transaction of `row`, if it has other postings too. */
export function Refund({ row, transaction, main, done }) {
  const transfer = useTransfer(done);
  if (row.status !== 'posted' || row.kind === 'void' || row.refundable === '0') return null;
  const send = (values) => transfer({
    kind: 'refund',
    of: values.whole ? transaction : postingId(row),
    amount: optionalAmount(values.amount, row.ledger),
    metadata: metadataOf(values),
  });
  return html`<${Dialog} main=${main} title="Refund" send=${send}>
    <${RefundFields} row=${row} transaction=${transaction} /><//>`;
}

/** Changes the metadata of the account or posting at `path`, or of its whole `transaction`. */
export function EditMetadata({ path, transaction, pairs, done }) {
  const old = Object.entries(pairs ?? {});
  const send = async ({ name, value, whole, ...values }) => {
    // Pairs that were not edited are left out, because another client may have changed them.
    // Inputs drop line breaks.
    const edited = old.map(([name], place) => [name, values[place]])
      .filter(([name, value]) => value !== pairs[name].replace(/[\r\n]/g, ''));
    if (name || value) edited.push([name, value]);
    const metadata = Object.fromEntries(edited.map(([name, value]) => [name, value || null]));
    await patch(whole ? `/v1/transactions/${transaction}` : path, { metadata });
    done();
  };
  return html`<${Dialog} title="Edit metadata" label="Save" send=${send}>
    ${old.map(([name, value], place) => html`<div class="wide" key=${name}>
      <${Field} label=${name} name=${place} defaultValue=${value} placeholder="will be removed" /></div>`)}
    <${Field} label="New name" name="name" /><${Field} label="Its value" name="value" />
    ${transaction && html`<${Check} label="Change all postings of the transaction" name="whole" />`}<//>`;
}

export function CreditLimit({ account, ledger, done }) {
  const { limits, credit_limit: limit = '0' } = account;
  if (limits.debits_must_not_exceed_credits === limits.credits_must_not_exceed_debits) return null;
  const send = async ({ amount }) => {
    await patch(`/v1/accounts/${account.id}`, { credit_limit: minor(amount, ledger.scale) });
    done();
  };
  return html`<${Dialog} title="Credit limit" label="Save" send=${send}>
    <p>The balance may go this far below zero, holds included. A lower limit leaves a debt as it is.</p>
    <${Amount} ledger=${ledger} defaultValue=${money(limit, ledger.scale)} required /><//>`;
}

function Limit({ ledger }) {
  const [isLimited, setLimited] = useState(false);
  return html`<${Check} label="It cannot spend more than it has" name="limited" set=${setLimited} />
    ${isLimited && html`<${Amount} ledger=${ledger} label="Plus a credit limit" name="credit" placeholder="none" />`}`;
}

export function NewAccount({ ledger, done }) {
  const send = async ({ id, name, limited, credit }) => {
    await post('/v1/accounts', {
      id,
      ledger: ledger.id,
      limits: { debits_must_not_exceed_credits: Boolean(limited) },
      credit_limit: optionalAmount(credit, ledger),
      metadata: name ? { name } : undefined,
    });
    done();
  };
  return html`<${Dialog} title="New account" label="Create" send=${send}>
    <p>A colon in the id puts the account into a group with a sum.</p>
    <${Field} label="Id" name="id" placeholder="such as sellers:acme" required />
    <${Field} label="Name" name="name" /><${Limit} ledger=${ledger} /><//>`;
}

export function NewLedger({ main, done }) {
  const send = async ({ id, asset, scale }) => {
    await post('/v1/ledgers', { id, asset, scale: Number(scale) });
    location.hash = address('ledger', { ledger: id });
    done();
  };
  return html`<${Dialog} main=${main} title="New ledger" label="Create" send=${send}>
    <div class="wide"><${Field} label="Id" name="id" placeholder="such as usd" required /></div>
    <${Field} label="Asset" name="asset" placeholder="such as USD" required />
    <${Field} label="Decimals" name="scale" type="number" min="0" max="38" defaultValue="2" required /><//>`;
}
