// The page "Ledger". The address says whether it shows a ledger, an account or a payment.

import { html, useEffect, useState } from '../vendor/preact.js';
import { useAddress, useData } from '../parts.js';
import { useSeen } from '../watch.js';
import { Account } from './account.js';
import { link, total, withAsset } from './elements.js';
import { Home } from './home.js';
import { Payment } from './payment.js';
import { isFeeReturn } from './postings.js';
import { forgetSums, isCutOff, retryLeader, setWarning, useIsLocal, useWarning, withLedgers } from './requests.js';

/** The number of postings that a confirmation names: enough for a payment and its fee. */
const NAMED = 2;

function effectOf(row) {
  const { kind, debit_account: from, credit_account: to } = row;
  if (kind === 'hold') return `is held on ${from} for ${to}`;
  if (kind === 'void') return `is free again on ${from}`;
  if (row.reversal) return `was taken back from ${from} to ${to}`;
  return `${isFeeReturn(row) ? 'was returned' : 'moved'} from ${from} to ${to}`;
}

const sentenceOf = (row) => `${row.role ? `A ${row.role} of ` : ''}${withAsset(row.amount, row.ledger)} ${effectOf(row)}. `;

/** The warning stays on other views, because the user may need them to correct its cause. */
function Warning() {
  const warning = useWarning();
  return warning && html`<p class="notice" id="warning"><b>Saved, with a warning:</b> ${warning}${' '}
    <button type="button" class="link" onClick=${() => setWarning(null)}>Dismiss</button></p>`;
}

/** Says what a transfer or a transaction has done. */
function News({ answer }) {
  const { data: rows } = useData(() => withLedgers(answer.postings ?? [answer]), []);
  return rows && html`<p>${answer.result === 'exists' && 'Nothing new was sent. Earlier, '}
    ${rows.length > NAMED ? `${rows.length} postings for ${total(rows)} were recorded. ` : rows.map(sentenceOf)}
    ${answer.skipped && `Nothing was left of ${answer.skipped.map(({ id, name }) => name ?? id).join(', ')}. `}
    ${link({ ledger: rows[0].ledger.id, transfer: answer.id }, 'Show')}</p>`;
}

export function Ledger() {
  const shown = useAddress();
  const { node } = useSeen();
  const isLocal = useIsLocal();
  const [turn, setTurn] = useState(0);
  const [last, setLast] = useState(null);
  const done = (answer = null) => {
    retryLeader();
    setLast(answer);
    setTurn((turn) => turn + 1);
  };
  const refresh = () => {
    forgetSums();
    done();
  };
  const { transfer, account } = shown;
  useEffect(() => setLast(null), [transfer, account]);
  useEffect(() => {
    if (isLocal && !isCutOff()) done();
  }, [node, isCutOff()]);
  const View = transfer ? Payment : account ? Account : Home;
  return html`${isLocal && html`<p class="notice" role="status" id="unconfirmed">
      <b>These figures can be out of date.</b> They are the copy of node ${node}, which no majority has
      ${' '}confirmed. Changes and exports need a majority. <a href="#overview">See the cluster</a></p>`}
    <${View} key=${transfer ?? account} ...${{ shown, turn, done, refresh, last }} />
    <div role="status" class="news"><${Warning} />${last && html`<${News} key=${last.id} answer=${last} />`}</div>`;
}
