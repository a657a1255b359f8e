// The forms that change something. A form lists what it will send, sends it once, and first shows what others have changed meanwhile.

import { html, useEffect, useLayoutEffect, useRef, useState } from './vendor/preact.js';
import { readOnce, reload } from './loader.js';
import { Problem, useAttempt } from './parts.js';
import { signal } from './signal.js';
import { Outcomes, useHasUnknown, write } from './writes.js';

// One gesture does one thing. The rest of a held key or of a double click would reach whatever has come under the focus or the pointer.
addEventListener('keydown', (event) => {
  if (event.repeat && event.key === 'Enter' && !event.target.matches('textarea')) event.preventDefault();
}, true);
addEventListener('click', (event) => {
  if (event.detail < 2 || !event.target.closest('button, dialog')) return;
  event.preventDefault();
  event.stopPropagation();
}, true);

/** Returns the values of the fields of a form, and a function that reads them again. */
function useValues(form, isLocked) {
  const [values, setValues] = useState({});
  const read = () => {
    // Locked fields have no values.
    if (isLocked) return;
    const present = Object.fromEntries(new FormData(form.current));
    if (JSON.stringify(present) !== JSON.stringify(values)) setValues(present);
  };
  // Fields come and go with the values of others.
  useLayoutEffect(read);
  return [values, read];
}

/** Gives the focus back to the field that has lost it to the lock. */
function useFocusAfter(isLocked) {
  const focused = useRef(null);
  if (isLocked) focused.current ??= document.activeElement;
  useLayoutEffect(() => {
    if (isLocked) return;
    if (document.activeElement.matches('body, dialog')) focused.current?.focus();
    focused.current = null;
  }, [isLocked]);
}

/** Returns the names of the facts that differ between `old` and `now`. A change that `sets` some of them cares only about these. */
const differences = (old, now, sets) =>
  Object.keys(sets ?? old).filter((name) => old[name] !== now[name] && (!sets || sets[name] !== now[name]));

const orNone = (text) => text ?? html`<i>none</i>`;

const Conflict = ({ names, old, now, sets }) => html`<div class="notice conflict" role="alert">
  <b>Someone else has changed this in the meantime.</b> Your change has not been sent.
  <table><thead><tr><th></th><th>Before</th><th>Now</th>${sets && html`<th>Yours</th>`}</tr></thead>
    <tbody>${names.map((name) => html`<tr><th scope="row">${name}</th>
      ${[old, now, sets].filter(Boolean).map((facts) => html`<td><div class="value-cell">${orNone(facts[name])}</div></td>`)}</tr>`)}
    </tbody></table></div>`;

function Effects({ change: { sets = {}, effects }, facts }) {
  const lines = effects ?? Object.entries(sets).map(([name, text]) => html`${name}: ${orNone(facts[name])} → <b>${orNone(text)}</b>`);
  return lines.length > 0 && html`<ul class="effects">${lines.map((line) => html`<li>${line}</li>`)}</ul>`;
}

/** Returns the `change` that `plan` returns, or the `flaw` in the values that it throws. */
function tryPlan(plan) {
  try {
    return { change: plan() };
  } catch (flaw) {
    return { flaw };
  }
}

/** Replaces the names of the API in a refusal by the labels of their fields. */
function inOwnWords(failure, form, refusals = {}) {
  const labelOf = (name) => form?.elements.namedItem(name)?.labels?.[0]?.firstChild.textContent || name;
  failure.message = refusals[failure.code] ?? failure.message.replace(/"(\w+)"/g, (_, name) => `"${labelOf(name)}"`);
  return failure;
}

/**
 * A form that sends a write. Its fields are its children, or the result of `fields(values, subject, began)`.
 *
 * `plan(values, subject)` turns the values into a change, or throws what is wrong with them. The form shows and sends this one change:
 *
 * - `request` and `text`: see `write`
 * - `effects`: the lines that say what will happen. Without them, the form lists what the change `sets`
 * - `sets`: the new text of each fact that it replaces
 * - `verify`: a check that needs the node
 * - `refusals`: own words for codes of the node
 * - `after`: is called after a success, and is told whether the form `isShown` still
 *
 * If the change relies on a `subject` that others can change, `reread(values, subject)` returns its present state, and
 * `facts(subject, values)` the texts that the form compares, by their names. `began` is the subject when the user began.
 */
export function Form({ label, plan, fields, subject, began = subject, reread, facts = () => ({}), isLocked, cancel, done, children }) {
  const form = useRef(null);
  const { isBusy, failure, attempt } = useAttempt();
  const hasUnknown = useHasUnknown();
  const [values, readValues] = useValues(form, isBusy || isLocked);
  useFocusAfter(isBusy || isLocked);
  const [newer, setNewer] = useState(null);
  const [isFlawUrgent, setFlawUrgent] = useState(false);
  const now = newer && newer.than === subject ? newer.subject : subject;
  const { change, flaw } = tryPlan(() => plan(values, now));
  const [oldFacts, shownFacts] = [began, now].map((one) => facts(one, values));
  const conflicts = differences(oldFacts, shownFacts, change?.sets);

  const readSubject = async () => {
    const { data, isCopy } = await readOnce(() => reread(values, now));
    if (isCopy) throw new Error('The node reaches no majority of the cluster.');
    return data;
  };
  const show = (present) => {
    setNewer({ than: subject, subject: present });
    reload();
  };
  const send = async () => {
    const [present] = await Promise.all([reread ? readSubject() : now, change.verify?.()]).catch((failure) => {
      throw Object.assign(failure, { advice: 'Nothing was changed.' });
    });
    if (differences(shownFacts, facts(present, values), change.sets).length) return show(present);
    const isDone = await write(change.text, change.request).catch(async (failure) => {
      if (reread && failure.code === 'precondition_failed') show(await readSubject());
      throw Object.assign(inOwnWords(failure, form.current, change.refusals), { advice: failure.isTransient && 'Try again in a moment.' });
    });
    if (!isDone) return;
    change.after?.({ isShown: Boolean(form.current) });
    done?.();
  };
  const submit = (event) => {
    event.preventDefault();
    setFlawUrgent(Boolean(flaw));
    if (change) attempt(send);
  };
  const edit = () => {
    setFlawUrgent(false);
    readValues();
  };
  // A write with an unknown outcome goes on without its form.
  const isSending = isBusy && !hasUnknown;
  return html`<form ref=${form} class="change" onSubmit=${submit} onInput=${edit} aria-busy=${isSending}>
    <fieldset disabled=${isBusy || isLocked}>${fields?.(values, now, began)}${children}</fieldset>
    <div class="summary">
      ${conflicts.length > 0 && html`<${Conflict} names=${conflicts} old=${oldFacts} now=${shownFacts} sets=${change?.sets} />`}
      ${change && html`<${Effects} change=${change} facts=${shownFacts} />`}
      ${flaw && (isFlawUrgent ? html`<${Problem} failure=${flaw} />` : html`<p class="effects quiet">${flaw.message}</p>`)}
      ${!isFlawUrgent && html`<${Problem} failure=${failure} advice=${failure?.advice} />`}
      ${cancel && html`<${Outcomes} />`}</div>
    <div class="buttons">
      ${cancel && html`<button type="button" disabled=${isSending} onClick=${cancel}>${isBusy && hasUnknown ? 'Close' : 'Cancel'}</button>`}
      <button type="submit" class="main" disabled=${isBusy || isLocked || hasUnknown} aria-busy=${isBusy}>
        ${label}${conflicts.length > 0 && ' anyway'}</button></div></form>`;
}

const [dialogChanged, useDialogChanges] = signal();
/** The properties of the open dialog. */
let opened = null;

function setOpened(dialog) {
  opened = dialog;
  dialogChanged();
}

/** A button that opens a `Form` above the page. The form keeps the properties of that moment, whatever happens to the page below it. */
export const Dialog = ({ main, ...dialog }) => html`<button type="button" class=${main ? 'main' : ''} aria-haspopup="dialog"
  onClick=${() => setOpened({ ...dialog, key: performance.now() })}>${dialog.title}</button>`;

function Modal({ dialog }) {
  const { title, label = title, ...form } = dialog;
  const element = useRef(null);
  const isEdited = useRef(false);
  const isDone = useRef(false);
  const close = () => element.current?.close();
  const isSending = () => !isDone.current && element.current.querySelector('form[aria-busy=true]');
  useLayoutEffect(() => {
    element.current.showModal();
    // The button "Back" and a reload must not take typed text away unnoticed. Text that is sent is stored with its write.
    const leave = () => isEdited.current || close();
    const unload = (event) => isEdited.current && !element.current.querySelector('fieldset:disabled') && event.preventDefault();
    addEventListener('hashchange', leave);
    addEventListener('beforeunload', unload);
    return () => {
      removeEventListener('hashchange', leave);
      removeEventListener('beforeunload', unload);
    };
  }, []);
  const done = () => {
    isDone.current = true;
    close();
  };
  // A refusal must not vanish with its form, and a page cannot prevent every close.
  const closed = () => (isSending() ? element.current.showModal() : opened === dialog && setOpened(null));
  return html`<dialog ref=${element} aria-label=${title} onClose=${closed} onInput=${() => { isEdited.current = true; }}>
    <h2>${title}</h2><${Form} ...${form} label=${label} cancel=${close} done=${done} /></dialog>`;
}

/** The place of the open dialog. */
export function Dialogs() {
  useDialogChanges();
  // The next user must not get the form of the last one.
  useEffect(() => () => setOpened(null), []);
  return html`<div>${opened && html`<${Modal} key=${opened.key} dialog=${opened} />`}</div>`;
}
