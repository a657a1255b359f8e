// The buttons that change a ledger, with their forms. A button is absent if the token does not permit its change.

import { html, useState } from '../vendor/preact.js';
import { may, maySome } from '../identity.js';
import { Act, Check, Dialog, Field, Select, address, decimal, money, useData } from '../parts.js';
import { pairsOf } from './elements.js';
import { get, patch, post, put, useTransfer } from './requests.js';

const SUGGESTIONS = 10;

export const optionalAmount = (text, ledger) => (text ? decimal(text, ledger.scale) : undefined);

export const Amount = ({ ledger, label = 'Amount', name = 'amount', ...rest }) => html`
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

export const Notes = () => html`<${Field} label="Note" name="note" />
  <${Field} label="Metadata" name="pairs" placeholder="such as order=77" />`;

export const metadataOf = ({ note, pairs }) =>
  ({ ...Object.fromEntries(pairsOf(pairs)), ...(note && { note }) });

export const Force = () => html`<${Check} label="Force: ignore limits, freezes and closed accounts" name="force" />`;

/** A fixed fee is offered only for one posting, because several would each pay it. */
export function Fee({ ledger, isForSeveral }) {
  const [hasFee, setHasFee] = useState(false);
  return html`<${Check} label=${`Take a fee from ${isForSeveral ? 'each posting' : 'the payee'}`} set=${setHasFee} />
    ${hasFee && html`<${Field} label="Share in %" name="share" inputmode="decimal" />
      ${!isForSeveral && html`<${Amount} ledger=${ledger} label="Fixed fee" name="fixed" />`}
      <${AccountField} ledger=${ledger} label="Fee account" name="fee_account" required />
      <${Select} label="Round the share" name="remainder" options=${{ payee: 'down', fee: 'up' }} />`}`;
}

export const feeOf = ({ fee_account: account, fixed, share, remainder }, ledger) => account && {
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
    ${!isAll && !isHold && html`<${Fee} ledger=${ledger} />`}${!isHold && maySome('ledger:force') && html`<${Force} />`}<${Notes} />`;
}

export function NewTransfer({ ledger, from, done }) {
  const transfer = useTransfer(done);
  const send = (values) => {
    const amount = optionalAmount(values.amount, ledger);
    return transfer([{
      debit_account: values.debit_account,
      credit_account: values.credit_account,
      ...(values.all ? { amount: 'available', max_amount: amount } : { amount }),
      ...(values.held && { kind: 'hold', expires_in: values.expires_in || undefined }),
      fee: feeOf(values, ledger),
      force: values.force && true,
    }], metadataOf(values));
  };
  return maySome('ledger:write') && html`<${Dialog} main title="New transfer" label="Send" send=${send}>
    <${TransferFields} ledger=${ledger} from=${from} /><//>`;
}

function MetadataFields({ targets }) {
  const [chosen, setChosen] = useState(0);
  return html`${targets.length > 1 && html`<div class="wide"><${Select} label="Applies to" name="target" value=${chosen}
      options=${targets.map(({ label }) => label)} onChange=${(event) => setChosen(event.target.value)} /></div>`}
    ${Object.entries(targets[chosen].pairs ?? {}).map(([name, value], place) => html`<div class="wide" key=${`${chosen} ${name}`}>
      <${Field} label=${name} name=${place} defaultValue=${value} placeholder="will be removed" /></div>`)}
    <${Field} label="New name" name="name" /><${Field} label="Its value" name="value" />`;
}

/** Changes the metadata of one of `targets`, which have a `label`, a `path` and their `pairs`. */
export function EditMetadata({ targets, done }) {
  const send = async ({ name, value, target = 0, ...values }) => {
    const { path, pairs } = targets[target];
    // Pairs that were not edited are left out, because another client may have changed them.
    // Inputs drop line breaks.
    const edited = Object.keys(pairs ?? {}).map((name, place) => [name, values[place]])
      .filter(([name, value]) => value !== pairs[name].replace(/[\r\n]/g, ''));
    if (name || value) edited.push([name, value]);
    const metadata = Object.fromEntries(edited.map(([name, value]) => [name, value || null]));
    await patch(path, { metadata });
    done();
  };
  return targets.length > 0 && html`<${Dialog} title="Edit metadata" label="Save" send=${send}>
    <${MetadataFields} targets=${targets} /><//>`;
}

export function Freeze({ account, done }) {
  const send = async ({ frozen }) => {
    await put(`/v1/accounts/${account.id}/freeze`, { frozen });
    done();
  };
  const sides = { both: 'debits and credits', debits: 'only debits', credits: 'only credits' };
  return may('ledger:freeze', account.id) && html`<${Dialog} title=${account.frozen ? 'Change freeze' : 'Freeze'} send=${send}>
      <p>A frozen side takes part in no transfer, hold, capture or refund, unless that is forced. Holds can still be voided.</p>
      <div class="wide"><${Select} label="Refuse" name="frozen" options=${sides} initial=${account.frozen} /></div><//>
    ${account.frozen && html`<${Act} act=${() => send({ frozen: 'none' })}>Unfreeze<//>`}`;
}

export function CreditLimit({ account, ledger, done }) {
  const { limits, credit_limit: limit = '0' } = account;
  if (limits.debits_must_not_exceed_credits === limits.credits_must_not_exceed_debits) return null;
  const send = async ({ amount }) => {
    await patch(`/v1/accounts/${account.id}`, { credit_limit: decimal(amount, ledger.scale) });
    done();
  };
  return may('ledger:write') && html`<${Dialog} title="Credit limit" label="Save" send=${send}>
    <p>The balance may go this far below zero, holds included. A lower limit leaves a debt as it is.</p>
    <${Amount} ledger=${ledger} defaultValue=${money(limit, ledger.scale)} required /><//>`;
}

/** Returns the limit that keeps a balance on this side from going below zero. */
const limitOf = (side) => ({ [side === 'debit' ? 'credits_must_not_exceed_debits' : 'debits_must_not_exceed_credits']: true });

export function AddLimit({ account, ledger, done }) {
  const send = async ({ credit }) => {
    await patch(`/v1/accounts/${account.id}`, { limits: limitOf(account.normal_side), credit_limit: optionalAmount(credit, ledger) });
    done();
  };
  return !Object.values(account.limits).includes(true) && may('ledger:write') && html`<${Dialog} title="Add a limit" label="Save" send=${send}>
    <p>The account can then not spend more than it has. A debt stays as it is. The limit cannot be removed.</p>
    <${Amount} ledger=${ledger} label="Plus a credit limit" name="credit" placeholder="none" /><//>`;
}

const SIDES = { credit: 'credits, as for a wallet or revenue', debit: 'debits, as for a bank account or an expense' };

function Limit({ ledger }) {
  const [isLimited, setLimited] = useState(false);
  return html`<${Check} label="It cannot spend more than it has" name="limited" set=${setLimited} />
    ${isLimited && html`<${Amount} ledger=${ledger} label="Plus a credit limit" name="credit" placeholder="none" />`}`;
}

export function NewAccount({ ledger, done }) {
  const send = async ({ id, name, side, limited, credit }) => {
    await post('/v1/accounts', {
      id,
      ledger: ledger.id,
      // The default is not sent, because a leader of 0.1.7 lacks the field.
      normal_side: side === 'debit' ? side : undefined,
      limits: limited && limitOf(side),
      credit_limit: optionalAmount(credit, ledger),
      metadata: name ? { name } : undefined,
    });
    done();
  };
  return maySome('ledger:write') && html`<${Dialog} title="New account" label="Create" send=${send}>
    <p>A colon in the id puts the account into a group with a sum.</p>
    <${Field} label="Id" name="id" placeholder="such as sellers:acme" required />
    <${Field} label="Name" name="name" />
    <div class="wide"><${Select} label="Its balance grows with" name="side" options=${SIDES} /></div><${Limit} ledger=${ledger} /><//>`;
}

const ZONES = ['UTC', ...Intl.supportedValuesOf('timeZone')];

/** The zone of the browser, which is usually that of the business. */
export const ownZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;

export const Zone = (rest) => html`<${Field} label="Time zone" name="zone" list="zones" required ...${rest} />`;

/** The suggestions for each `Zone` of a page. */
export const Zones = () => html`<datalist id="zones">${ZONES.map((name) => html`<option value=${name} />`)}</datalist>`;

export const BankFee = ({ ledger }) => html`<${Amount} ledger=${ledger} label="Fee of the bank" name="bank_fee" placeholder="none" />
  <${Field} label="Account for that fee" name="bank_fee_account" autocapitalize="off" />`;

export function bankFeeOf({ bank_fee: amount, bank_fee_account: account }, ledger) {
  if (!amount !== !account) throw new Error('the fee of the bank needs an amount and an account');
  return amount ? { account, amount: decimal(amount, ledger.scale) } : undefined;
}

export function NewLedger({ main, done }) {
  const send = async ({ id, asset, scale, zone }) => {
    await post('/v1/ledgers', { id, asset, scale: Number(scale), time_zone: zone || undefined });
    location.hash = address('ledger', { ledger: id });
    done();
  };
  return may('ledger:write') && html`<${Dialog} main=${main} title="New ledger" label="Create" send=${send}>
    <div class="wide"><${Field} label="Id" name="id" placeholder="such as usd" required /></div>
    <${Field} label="Asset" name="asset" placeholder="such as USD" required />
    <${Field} label="Decimals" name="scale" type="number" min="0" max="38" placeholder="2 for 12.50" required />
    <div class="wide"><${Zone} defaultValue=${ownZone()} required=${false} /><${Zones} /></div>
    <p class="quiet">The days of the ledger begin at midnight in this zone. It cannot be changed later.</p><//>`;
}
