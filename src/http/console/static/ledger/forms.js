// The buttons that change a ledger, with their forms. A button is absent if the token does not permit its change.

import { html, useState } from '../vendor/preact.js';
import { Dialog } from '../form.js';
import { may, maySome } from '../identity.js';
import { get, useData } from '../loader.js';
import { Check, Field, Select, address, decimal, minorUnits, money } from '../parts.js';
import { obstacleOf, pairsOf, withAsset } from './elements.js';
import { mergedMetadata } from './postings.js';
import { accountPath, optional, posting } from './requests.js';

const SUGGESTIONS = 10;

/** Returns a typed amount that must not be zero, in minor units. */
export function positiveUnits(text, ledger) {
  const units = minorUnits(text ?? '', ledger.scale);
  if (units === 0n) throw new Error(`The amount must be at least ${withAsset(1, ledger)}.`);
  return units;
}

/** Returns a typed amount as the API takes it, or nothing for an empty field. */
const optionalAmount = (text, { scale }) => (text?.trim() ? decimal(minorUnits(text, scale), scale) : undefined);

/** Returns the words for a result of `optionalAmount`. */
const inAsset = (amount, ledger) => withAsset(minorUnits(amount, ledger.scale), ledger);

export const Amount = ({ ledger, label = 'Amount', name = 'amount', ...rest }) => html`
  <${Field} label=${`${label} in ${ledger.asset}`} name=${name} inputmode="decimal" ...${rest} />`;

/** A line in the list of the things that a form will do. */
export const effect = (amount, words, name) => html`<b>${amount}</b> ${words} <small>${name}</small>`;

/** An input for an account that suggests existing ones, with the money that they can spend. */
function AccountField({ ledger, ...rest }) {
  const [prefix, setPrefix] = useState(null);
  const load = async () =>
    prefix !== null && may('ledger:read', prefix) && get('/v1/accounts', { ledger: ledger.id, prefix, limit: SUGGESTIONS });
  const { data } = useData(load, [prefix]);
  const suggest = (event) => setPrefix(event.target.value);
  return html`<${Field} ...${rest} list=${rest.name} onFocus=${suggest} onInput=${suggest} />
    <datalist id=${rest.name}>${data?.data?.map((account) => html`
      <option value=${account.id}>${obstacleOf(account) ?? money(account.spendable ?? account.available, ledger.scale)}</option>`)}
    </datalist>`;
}

/** Refuses accounts outside `ledger`. The node would read the amount in their currency, and not in the one that the form names. */
export function checkAccounts(ids, ledger) {
  const check = async (id) => {
    const account = await optional(get(accountPath(id)));
    if (!account) throw new Error(`There is no account ${id}.`);
    if (account.ledger === ledger.id) return;
    throw new Error(`The account ${id} is in the ledger ${account.ledger} (${account.balance.asset}), and this form is for the ledger `
      + `${ledger.id} (${ledger.asset}).`);
  };
  // The node refuses a posting for an account that the token may not read.
  return Promise.all(ids.filter((id) => id && may('ledger:read', id)).map(check));
}

export const Notes = () => html`<${Field} label="Note" name="note" />
  <${Field} label="Metadata" name="pairs" placeholder="such as order=77" />`;

export const metadataOf = ({ note, pairs }) =>
  ({ ...Object.fromEntries(pairsOf(pairs)), ...(note && { note }) });

export const Force = () => html`<${Check} label="Force: ignore limits, freezes and closed accounts" name="force" />`;

/** A fixed fee is offered only for one posting, because several would each pay it. */
export const Fee = ({ ledger, values, isForSeveral }) => html`
  <${Check} label=${`Take a fee from ${isForSeveral ? 'each posting' : 'the payee'}`} name="has_fee" />
  ${values.has_fee && html`<${Field} label="Share in %" name="share" inputmode="decimal" />
    ${!isForSeveral && html`<${Amount} ledger=${ledger} label="Fixed fee" name="fixed" />`}
    <${AccountField} ledger=${ledger} label="Fee account" name="fee_account" required />
    <${Select} label="Round the share" name="remainder" options=${{ payee: 'down', fee: 'up' }} />`}`;

export function feeOf({ has_fee: hasFee, fee_account: account, fixed, share = '', remainder }, ledger) {
  if (!hasFee) return undefined;
  const [amount, percent] = [optionalAmount(fixed, ledger), share.trim().replace(/\s*%$/, '')];
  if (!account || !(amount || percent)) throw new Error('Enter the size of the fee and its account.');
  return { account, amount, ...(percent && { share: `${percent}%`, remainder }) };
}

/** The node computes a share, so the line has the fee as it is sent. */
export const feeEffect = ({ account, amount, share }, payee, ledger) =>
  effect([share, amount && inAsset(amount, ledger)].filter(Boolean).join(' + '), `of it goes on from ${payee} to ${account}`, 'fee');

const TransferFields = ({ ledger, from, values }) => html`
  <${AccountField} ledger=${ledger} label="From (debit)" name="debit_account" defaultValue=${from} required />
  <${AccountField} ledger=${ledger} label="To (credit)" name="credit_account" required />
  <${Amount} ledger=${ledger} label=${values.all ? 'Maximum' : 'Amount'} required=${!values.all} placeholder=${values.all ? 'none' : ''} />
  <${Check} label="All that is available, without credit" name="all" />
  <${Check} label="Only hold the money" name="held" />
  ${values.held && html`<div class="wide">
    <${Field} label="Expires in" name="expires_in" placeholder="such as 7d; empty for never" /></div>`}
  ${!values.all && !values.held && html`<${Fee} ledger=${ledger} values=${values} />`}
  ${!values.held && maySome('ledger:force') && html`<${Force} />`}<${Notes} />`;

function planTransfer(values, ledger) {
  const { debit_account: from, credit_account: to, all, held } = values;
  if (!from || !to) throw new Error('Enter both accounts.');
  const amount = all && !values.amount.trim() ? undefined : decimal(positiveUnits(values.amount, ledger), ledger.scale);
  const fee = feeOf(values, ledger);
  const size = all ? `All ${ledger.asset} that is available${amount ? `, up to ${inAsset(amount, ledger)},` : ''}` : inAsset(amount, ledger);
  return {
    text: `the ${held ? 'hold' : 'transfer'} of ${all ? `the available ${ledger.asset}` : size} from ${from} to ${to}`,
    effects: [effect(size, held ? `is held on ${from} for ${to}` : `moves from ${from} to ${to}`), ...(fee ? [feeEffect(fee, to, ledger)] : [])],
    verify: () => checkAccounts([from, to, fee?.account], ledger),
    request: posting([{
      debit_account: from,
      credit_account: to,
      ...(all ? { amount: 'available', max_amount: amount } : { amount }),
      ...(held && { kind: 'hold', expires_in: values.expires_in || undefined }),
      fee,
      force: values.force && true,
    }], metadataOf(values)),
  };
}

export const NewTransfer = ({ ledger, from }) => maySome('ledger:write') && html`
  <${Dialog} main title="New transfer" label="Send" plan=${(values) => planTransfer(values, ledger)}
    fields=${(values) => html`<${TransferFields} ...${{ ledger, from, values }} />`} />`;

/** Inputs drop line breaks. */
const oneLine = (text = '') => text.replace(/[\r\n]/g, '');

/** The field of a pair. Its name must differ from those of the other fields. */
const PAIR = 'pair ';

/** A pair that someone else has removed keeps its field, which can have typed text. */
function metadataFields({ target = 0 }, targets, began) {
  const { pairs } = targets[target];
  return html`${targets.length > 1 && html`<div class="wide">
      <${Select} label="Applies to" name="target" options=${targets.map(({ label }) => label)} /></div>`}
    ${Object.keys({ ...began[target].pairs, ...pairs }).map((name) => html`<div class="wide" key=${`${target} ${name}`}>
      <${Field} label=${name} name=${PAIR + name} defaultValue=${pairs[name] ?? ''} placeholder="will be removed" /></div>`)}
    <${Field} label="New name" name="name" /><${Field} label="Its value" name="value" />`;
}

function planMetadata({ name, value, target = 0, ...values }, targets) {
  const { id, path, pairs } = targets[target];
  // Pairs that were not edited are left out, because another client may change them.
  const edited = Object.entries(values).map(([field, text]) => [field.slice(PAIR.length), text])
    .filter(([name, text]) => text !== oneLine(pairs[name]));
  if (Boolean(name) !== Boolean(value)) throw new Error('A new pair needs a name and a value.');
  if (name) edited.push([name, value]);
  if (!edited.length) throw new Error('Change a value, or add a pair.');
  const metadata = Object.fromEntries(edited.map(([name, text]) => [name, text || null]));
  return { text: `the change of the metadata of ${id}`, sets: metadata, request: { method: 'PATCH', path, value: { metadata } } };
}

async function rereadMetadata({ target = 0 }, targets) {
  const answer = await get(targets[target].path);
  return targets.with(target, { ...targets[target], pairs: mergedMetadata(answer.postings ?? [answer]) });
}

/** Changes the metadata of one of `targets`, which have an `id`, a `label`, a `path` and their `pairs`. */
export const EditMetadata = ({ targets }) => targets.length > 0 && html`<${Dialog} title="Edit metadata" label="Save" subject=${targets}
  fields=${metadataFields} plan=${planMetadata} reread=${rereadMetadata} facts=${(all, { target = 0 }) => all[target].pairs} />`;

/** A form that changes an account. `plan` gets the values and the account, and returns the `value` to send instead of a request. */
function AccountDialog({ account, method = 'PATCH', below = '', plan, ...rest }) {
  const path = accountPath(account.id);
  const withRequest = (values, present) => {
    const { value, ...change } = plan(values, present);
    return { ...change, request: { method, path: path + below, value } };
  };
  return html`<${Dialog} subject=${account} reread=${() => get(path)} plan=${withRequest} ...${rest} />`;
}

const FREEZES = { both: 'debits and credits', debits: 'only debits', credits: 'only credits' };

export function Freeze({ account }) {
  const plan = ({ frozen = 'none' }) => ({
    text: `the ${frozen === 'none' ? 'end of the freeze' : 'freeze'} of ${account.id}`,
    sets: { Frozen: FREEZES[frozen] },
    value: { frozen },
  });
  const common = { account, method: 'PUT', below: '/freeze', plan, facts: ({ frozen }) => ({ Frozen: FREEZES[frozen] }) };
  return may('ledger:freeze', account.id) && html`<${AccountDialog} title=${account.frozen ? 'Change freeze' : 'Freeze'} ...${common}>
      <p>A frozen side takes part in no transfer, hold, capture or refund, unless that is forced. Holds can still be voided.</p>
      <div class="wide"><${Select} label="Refuse" name="frozen" options=${FREEZES} initial=${account.frozen} /></div><//>
    ${account.frozen && html`<${AccountDialog} title="Unfreeze" ...${common}><p>Money can then move again on ${account.id}.</p><//>`}`;
}

export function CloseAccount({ account }) {
  const closed = !account.closed;
  const plan = () => ({ text: `the ${closed ? 'close' : 'reopening'} of ${account.id}`, value: { closed } });
  return may('ledger:write', account.id) && html`<${AccountDialog} title=${closed ? 'Close account' : 'Reopen account'} account=${account}
    plan=${plan} facts=${(one) => ({ Account: one.closed ? 'closed' : 'open' })}>
    <p>${closed ? `${account.id} will refuse new transfers, holds and refunds until it is reopened. Its balance and its open holds stay.`
      : `${account.id} will accept transfers, holds and refunds again.`}</p><//>`;
}

const creditFacts = ({ credit_limit: limit = '0' }, ledger) => ({ 'Credit limit': withAsset(limit, ledger) });

export function CreditLimit({ account, ledger }) {
  const { limits, credit_limit: limit = '0' } = account;
  if (limits.debits_must_not_exceed_credits === limits.credits_must_not_exceed_debits) return null;
  const plan = ({ amount = '' }) => {
    const units = minorUnits(amount, ledger.scale);
    return {
      text: `the credit limit of ${withAsset(units, ledger)} for ${account.id}`,
      sets: creditFacts({ credit_limit: units }, ledger),
      value: { credit_limit: decimal(units, ledger.scale) },
    };
  };
  return may('ledger:write') && html`<${AccountDialog} title="Credit limit" label="Save" account=${account} plan=${plan}
    facts=${(one) => creditFacts(one, ledger)}>
    <p>The balance may go this far below zero, holds included. A lower limit leaves a debt as it is.</p>
    <${Amount} ledger=${ledger} defaultValue=${money(limit, ledger.scale)} required /><//>`;
}

/** Returns the limit that keeps a balance on this side from going below zero. */
const limitOf = (side) => ({ [side === 'debit' ? 'credits_must_not_exceed_debits' : 'debits_must_not_exceed_credits']: true });

const hasLimit = ({ limits }) => Object.values(limits).includes(true);

export function AddLimit({ account, ledger }) {
  const plan = ({ credit }) => ({
    text: `the limit for ${account.id}`,
    value: { limits: limitOf(account.normal_side), credit_limit: optionalAmount(credit, ledger) },
  });
  const facts = (one) => ({ Limit: hasLimit(one) ? 'yes' : undefined, ...creditFacts(one, ledger) });
  return !hasLimit(account) && may('ledger:write') && html`<${AccountDialog} title="Add a limit" label="Save" ...${{ account, plan, facts }}>
    <p>The account can then not spend more than it has. A debt stays as it is. The limit cannot be removed.</p>
    <${Amount} ledger=${ledger} label="Plus a credit limit" name="credit" placeholder="none" /><//>`;
}

const SIDES = { credit: 'credits, as for a wallet or revenue', debit: 'debits, as for a bank account or an expense' };

export function NewAccount({ ledger }) {
  const fields = ({ limited }) => html`
    <p>The account belongs to the ledger <b>${ledger.id}</b> (${ledger.asset}). A colon in its id puts it into a group with a sum.</p>
    <${Field} label="Id" name="id" placeholder="such as sellers:acme" required />
    <${Field} label="Name" name="name" />
    <div class="wide"><${Select} label="Its balance grows with" name="side" options=${SIDES} /></div>
    <${Check} label="It cannot spend more than it has" name="limited" />
    ${limited && html`<${Amount} ledger=${ledger} label="Plus a credit limit" name="credit" placeholder="none" />`}`;
  const plan = ({ id, name, side, limited, credit }) => ({
    text: `the new account ${id}`,
    refusals: { exists_with_different_fields: `The account ${id} exists already. Choose another id.` },
    request: {
      method: 'POST',
      path: '/v1/accounts',
      value: {
        id,
        ledger: ledger.id,
        // The default is not sent, because a leader of 0.1.7 lacks the field.
        normal_side: side === 'debit' ? side : undefined,
        limits: limited && limitOf(side),
        credit_limit: optionalAmount(credit, ledger),
        metadata: name ? { name } : undefined,
      },
    },
  });
  return maySome('ledger:write') && html`<${Dialog} title="New account" label="Create" fields=${fields} plan=${plan} />`;
}

const ZONES = ['UTC', ...Intl.supportedValuesOf('timeZone')];

/** The zone of the browser, which is usually that of the business. */
export const ownZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;

export const Zone = (rest) => html`<${Field} label="Time zone" name="time_zone" list="zones" required ...${rest} />`;

/** The suggestions for each `Zone` of a page. */
export const Zones = () => html`<datalist id="zones">${ZONES.map((name) => html`<option value=${name} />`)}</datalist>`;

export function NewLedger({ main }) {
  const plan = ({ id, asset, scale, time_zone: zone }) => ({
    text: `the new ledger ${id}`,
    request: { method: 'POST', path: '/v1/ledgers', value: { id, asset, scale: Number(scale), time_zone: zone || undefined } },
    after: ({ isShown }) => {
      if (isShown) location.hash = address('ledger', { ledger: id });
    },
  });
  return may('ledger:write') && html`<${Dialog} main=${main} title="New ledger" label="Create" plan=${plan}>
    <div class="wide"><${Field} label="Id" name="id" placeholder="such as usd" required /></div>
    <${Field} label="Asset" name="asset" placeholder="such as USD" required />
    <${Field} label="Decimals" name="scale" type="number" min="0" max="38" placeholder="2 for 12.50" required />
    <div class="wide"><${Zone} defaultValue=${ownZone()} required=${false} /><${Zones} /></div>
    <p class="quiet">The days of the ledger begin at midnight in this zone. It cannot be changed later.</p><//>`;
}
