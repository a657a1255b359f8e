// The page "Ledger". The address says whether it shows a ledger, an account or a payment.

import { html, useEffect } from '../vendor/preact.js';
import { useData } from '../loader.js';
import { useAddress } from '../parts.js';
import { forgetLastTransfer, useLastTransfer } from '../writes.js';
import { Account } from './account.js';
import { amountOf, link, outcomeOf, total, withAsset } from './elements.js';
import { Home } from './home.js';
import { Payment } from './payment.js';
import { isAdjustment, isFeeReturn } from './postings.js';
import { withLedgers } from './requests.js';

/** The number of postings that a confirmation names: enough for a payment and its fee. */
const NAMED = 2;

function effectOf(row) {
  const { kind, debit_account: from, credit_account: to } = row;
  if (kind === 'hold') return `is held on ${from} for ${to}`;
  if (kind === 'void') return `is free again on ${from}`;
  if (row.reversal) return `was taken back from ${from} to ${to}`;
  return `${isFeeReturn(row) ? 'was returned' : 'moved'} from ${from} to ${to}`;
}

function sentenceOf(row) {
  if (isAdjustment(row)) return `The hold on ${row.debit_account} was adjusted: ${amountOf(row)}. ${outcomeOf(row)}. `;
  return `${row.role ? `A ${row.role} of ` : ''}${withAsset(row.amount, row.ledger)} ${effectOf(row)}. `;
}

/** Says what a transfer or a transaction has done. */
function News({ answer }) {
  const { data: rows } = useData(() => withLedgers(answer.postings ?? [answer]));
  return rows && html`<p>${answer.wasSentEarlier && 'Nothing new was sent. Earlier, '}
    ${rows.length > NAMED ? `${rows.length} postings for ${total(rows)} were recorded. ` : rows.map(sentenceOf)}
    ${answer.skipped && `Nothing was left of ${answer.skipped.map(({ id, name }) => name ?? id).join(', ')}. `}
    ${link({ ledger: rows[0].ledger.id, transfer: answer.id }, 'Show')}</p>`;
}

export function Ledger() {
  const shown = useAddress();
  const last = useLastTransfer();
  const { transfer, account } = shown;
  useEffect(() => forgetLastTransfer, [transfer, account]);
  const View = transfer ? Payment : account ? Account : Home;
  return html`<${View} key=${transfer ?? account} shown=${shown} />
    <div role="status" class="news">${last && html`<${News} key=${last.id} answer=${last} />`}</div>`;
}
