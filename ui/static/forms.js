// @ts-check
// Sends the forms of actions and of the editor without leaving the page, so that their text outlasts a refusal or a
// lost response. Opens them as dialogs. The server decides everything else, and forms work without this.

import { forget, remember, remembered, restore, save } from './drafts.js';

/** @typedef {import('./drafts.js').Field} Field */

export const dialog = /** @type {HTMLDialogElement} */ (document.getElementById('dialog'));

const noResponse = 'The scheduler did not respond, so this may or may not have taken effect. '
  + 'Send it again: it does not take effect twice.';

/**
 * Requests the content of a page. The result is null if there was no complete response.
 * @param {string} address
 * @param {URLSearchParams} [body]
 */
async function request(address, body) {
  try {
    const response = await fetch(address, { method: body ? 'POST' : 'GET', body, headers: { 'X-Fragment': '1' } });
    const content = document.createElement('div');
    content.innerHTML = await response.text(); // rendered and escaped by the server, like the page itself
    return { response, content };
  } catch {
    return null;
  }
}

/** @param {string} text */
const problem = (text) => Object.assign(document.createElement('p'), { className: 'problem', textContent: text });

/** @param {Element} root tells the other scripts that it has new content */
const announce = (root) => root.dispatchEvent(new Event('perigee-content', { bubbles: true }));

/** @param {string} address */
async function open(address) {
  const answer = await request(address);
  if (answer?.response.status === 401) {
    remember(address);
    location.reload(); // to sign in; then the dialog opens
    return;
  }
  const isPage = answer && answer.content.querySelector('h1, h2');
  dialog.replaceChildren(...(isPage ? answer.content.childNodes : [problem('The scheduler is not responding: try again.')]));
  announce(dialog);
  restoreDrafts(dialog);
  if (!dialog.open) dialog.showModal();
  remember(dialog.querySelector('form') && address);
  /** @type {HTMLElement | null} */ (dialog.querySelector('input:not([type=hidden]), select, textarea, button, a.button'))?.focus();
}

/**
 * Shows that a form is being sent, which also keeps it from being sent again meanwhile.
 * @param {HTMLFormElement} form
 * @param {boolean} isBusy
 */
function showWorking(form, isBusy) {
  form.ariaBusy = String(isBusy);
  for (const button of form.querySelectorAll('button')) button.disabled = isBusy;
  form.querySelector('.working')?.remove();
  if (!isBusy) return;
  const status = Object.assign(document.createElement('span'), { className: 'working', role: 'status', textContent: 'Working…' });
  form.querySelector('.buttons')?.append(status);
}

/**
 * Takes away a preview that belongs to other values, and the button that would act on it.
 * @param {HTMLFormElement} form
 */
function withdrawPreview(form) {
  const previews = form.querySelector('[data-previews]');
  if (!previews) return;
  form.querySelector('.preview')?.replaceChildren();
  form.querySelector('[data-acts]')?.remove();
  previews.classList.add('primary');
}

/** @param {ParentNode} root */
function restoreDrafts(root) {
  for (const form of /** @type {NodeListOf<HTMLFormElement>} */ (root.querySelectorAll('[data-form] form'))) {
    if (restore(form).some((field) => !field.matches('[data-remark], [type=hidden]'))) withdrawPreview(form);
  }
}

/**
 * Replaces a form with the server's new version of it. That lacks secrets, and what was typed after sending.
 * @param {HTMLFormElement} form
 * @param {Element} replacement the element around the new form
 * @param {Set<Field>} editedSince
 */
function replace(form, replacement, editedSince) {
  const next = /** @type {HTMLFormElement} */ (replacement.querySelector('form'));
  /** @param {Element | null} field */
  const counterpart = (field) => /** @type {Field | null} */ (next.elements.namedItem(field?.getAttribute('name') ?? ''));
  for (const field of [...editedSince, .../** @type {NodeListOf<Field>} */ (form.querySelectorAll('.secret'))]) {
    const twin = counterpart(field);
    if (!twin) continue;
    twin.value = field.value;
    if (twin instanceof HTMLInputElement && field instanceof HTMLInputElement) twin.checked = field.checked;
    if (editedSince.has(field) && !field.matches('[data-remark]')) withdrawPreview(next);
  }
  const focused = form.contains(document.activeElement) ? counterpart(document.activeElement) : null;
  form.closest('[data-form]')?.replaceWith(replacement);
  announce(replacement);
  save(next, false);
  const field = /** @type {HTMLElement | null} */ (next.querySelector('[aria-invalid]') ?? focused);
  field?.focus?.({ preventScroll: true });
  (replacement.querySelector('.invalid') ?? replacement.querySelector('[role=alert], .preview'))?.scrollIntoView({ block: 'nearest' });
}

/**
 * @param {HTMLFormElement} form
 * @param {HTMLElement | null} submitter
 */
async function send(form, submitter) {
  const body = new URLSearchParams();
  new FormData(form, submitter).forEach((value, name) => body.append(name, String(value)));
  save(form, true);
  showWorking(form, true);
  /** @type {Set<Field>} */
  const editedSince = new Set();
  form.oninput = (event) => editedSince.add(/** @type {Field} */ (event.target));
  const answer = await request(form.action, body);
  if (answer?.response.redirected) { // the form stays busy until the next page has loaded
    forget(form);
    remember(null);
    const next = new URL(answer.response.url);
    if (next.pathname === location.pathname) next.search ||= location.search; // a list keeps its filter and its page
    location.assign(next);
    return;
  }
  if (answer?.response.status === 401 && !form.querySelector('.secret')) {
    location.reload(); // to sign in; then the draft returns
    return;
  }
  const replacement = answer?.content.querySelector('[data-form]');
  if (replacement) {
    replace(form, replacement, editedSince);
    return;
  }
  showWorking(form, false);
  const signedOut = answer?.response.status === 401 && problem('You are signed out. Sign in in another tab, and send this again.');
  const failure = signedOut || (answer?.content.querySelector('[data-failed]') ?? problem(noResponse));
  failure.role = 'alert';
  form.closest('[data-form]')?.querySelector('[role=alert]')?.remove();
  form.before(failure);
  failure.scrollIntoView({ block: 'nearest' });
}

document.addEventListener('submit', (event) => {
  const form = /** @type {HTMLFormElement} */ (event.target);
  if (!form.closest('[data-form]')) return;
  event.preventDefault();
  if (form.ariaBusy !== 'true') send(form, event.submitter);
});

document.addEventListener('input', (event) => {
  const field = /** @type {Field} */ (event.target);
  if (!field.form?.closest('[data-form]')) return;
  save(field.form, false);
  if (!field.matches('[data-remark]')) withdrawPreview(field.form);
});

// A choice is complete at once, so its preview can be too.
document.addEventListener('change', (event) => {
  const field = /** @type {Field} */ (event.target);
  const previews = /** @type {HTMLButtonElement | null | undefined} */ (field.form?.querySelector('[data-previews]'));
  if (previews && field.matches('select, [type=checkbox]')) field.form?.requestSubmit(previews);
});

// A dialog stays open until its response has come, or nobody would see a refusal.
const isWorking = () => dialog.querySelector('form[aria-busy=true]') !== null;
dialog.addEventListener('cancel', (event) => { if (isWorking()) event.preventDefault(); });

// A selection of text that ends outside the dialog is a click on the backdrop too.
let wasBackdropPressed = false;
document.addEventListener('pointerdown', (event) => {
  const { left, right, top, bottom } = dialog.getBoundingClientRect();
  wasBackdropPressed = event.x < left || event.x > right || event.y < top || event.y > bottom;
});

document.addEventListener('click', (event) => {
  const target = /** @type {HTMLElement} */ (event.target);
  if (target === dialog && wasBackdropPressed && !isWorking()) dialog.close();
  if (target.matches('[data-copy]')) copy(/** @type {Element} */ (target.previousElementSibling), target);
  const link = target.closest('a[data-dialog], a[data-close]');
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  if (link.hasAttribute('data-dialog')) {
    event.preventDefault();
    open(link.getAttribute('href') ?? ''); // the href property of an SVG link is not a string
  } else if (dialog.open) {
    event.preventDefault();
    if (!isWorking()) dialog.close();
  } else {
    const form = link.closest('form');
    if (form) forget(form);
  }
});

/**
 * Copies a text. Without HTTPS, browsers have no clipboard, and it is only selected.
 * @param {Element} source
 * @param {HTMLElement} button
 */
async function copy(source, button) {
  getSelection()?.selectAllChildren(source);
  try {
    await navigator.clipboard.writeText(source.textContent ?? '');
    button.textContent = 'Copied';
  } catch {
    button.textContent = 'Selected: press Ctrl+C';
  }
}

dialog.addEventListener('close', () => {
  for (const form of dialog.querySelectorAll('form')) forget(form);
  remember(null);
});

// The note of an action goes once the page offers that action again: somebody has undone it.
const note = /** @type {HTMLElement | null} */ (document.querySelector('.note[data-action]'));
const offersAgain = () => [...document.querySelectorAll('main a[data-dialog]')]
  .some((link) => link.getAttribute('href')?.endsWith(note?.dataset.action ?? ''));
if (note?.dataset.action && !offersAgain()) {
  document.addEventListener('perigee-content', () => { if (offersAgain()) note.remove(); });
}

// A page that returns from the browser's cache may have been left while its form was working.
window.addEventListener('pageshow', (event) => { if (event.persisted && document.querySelector('form[aria-busy=true]')) location.reload(); });

restoreDrafts(document);
const left = remembered();
if (left) open(left);
