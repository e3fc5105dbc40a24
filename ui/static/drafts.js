// @ts-check
// Form drafts survive a reload, a restart of the scheduler and the end of the session.
// A draft stays in this tab until the form is accepted or cancelled, or the user signs out.

/** @typedef {{at: number, sent: boolean, values: [string, string][]}} Draft */

const prefix = 'perigee-draft ';
const dialogKey = 'perigee-dialog';

/** @param {HTMLFormElement} form */
const keyOf = (form) => prefix + form.action;

/** @param {Element} field */
const kept = (field) => (field instanceof HTMLInputElement && !['password', 'hidden', 'submit'].includes(field.type) && field.name !== 'confirm')
  || field instanceof HTMLTextAreaElement || field instanceof HTMLSelectElement || field.hasAttribute('data-kept');

/** @param {Element} field */
const isBox = (field) => field instanceof HTMLInputElement && field.type === 'checkbox';

/** @typedef {HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement} Field */

/**
 * @param {HTMLFormElement} form
 * @returns {Field[]}
 */
const fieldsOf = (form) => /** @type {Field[]} */ ([...form.elements].filter(kept));

/** @param {Field} field */
const valueOf = (field) => (isBox(field) ? String(/** @type {HTMLInputElement} */ (field).checked) : field.value);

/**
 * @param {HTMLFormElement} form
 * @param {boolean} sent
 */
function save(form, sent) {
  /** @type {Draft} */
  const draft = { at: Date.now(), sent, values: fieldsOf(form).map((field) => [field.name, valueOf(field)]) };
  try {
    sessionStorage.setItem(keyOf(form), JSON.stringify(draft));
  } catch { /* storage is full or forbidden: the form works without drafts */ }
}

/** @param {HTMLFormElement} form */
const isKept = (form) => form.method === 'post' && form.matches('.fields') && !form.querySelector('[type=password], [data-unkept]');

/**
 * Deletes the drafts of forms.
 * @param {ParentNode} root
 */
export function forget(root) {
  for (const form of root.querySelectorAll('form')) sessionStorage.removeItem(keyOf(form));
}

/**
 * Restores the drafts of forms.
 * @param {ParentNode} root
 */
export function restore(root) {
  for (const form of root.querySelectorAll('form')) {
    const text = isKept(form) ? sessionStorage.getItem(keyOf(form)) : null;
    if (!text) continue;
    /** @type {Draft} */
    const draft = JSON.parse(text);
    const values = new Map(draft.values);
    const changed = fieldsOf(form).filter((field) => values.has(field.name) && values.get(field.name) !== valueOf(field));
    // A hidden field, such as the revision that a text is based on, returns only with that text.
    if (changed.every((field) => field.type === 'hidden')) continue;
    form.querySelector('.preview')?.replaceChildren(); // it is that of other values
    const before = changed.map(valueOf);
    const fill = (/** @type {Field} */ field, /** @type {string} */ value) => {
      if (isBox(field)) /** @type {HTMLInputElement} */ (field).checked = value === 'true';
      else field.value = value;
    };
    for (const field of changed) fill(field, values.get(field.name) ?? '');
    const note = document.createElement('p');
    note.className = 'note';
    note.textContent = `This is what you typed at ${new Date(draft.at).toLocaleTimeString()}. `;
    const discard = Object.assign(document.createElement('button'), { type: 'button', textContent: 'Discard it' });
    discard.onclick = () => {
      changed.forEach((field, i) => fill(field, before[i]));
      sessionStorage.removeItem(keyOf(form));
      note.remove();
    };
    note.append(discard);
    form.prepend(note);
  }
}

/**
 * Remembers which dialog is open on this page; null for none.
 * @param {string | null} address
 */
export function remember(address) {
  if (address) sessionStorage.setItem(dialogKey, JSON.stringify([location.pathname, address]));
  else sessionStorage.removeItem(dialogKey);
}

/** Returns the dialog that was open when this page was left without closing it. */
export function remembered() {
  const [page, address] = JSON.parse(sessionStorage.getItem(dialogKey) ?? '[]');
  if (page === location.pathname) return /** @type {string} */ (address);
  if (signedIn) remember(null); // the user has navigated elsewhere
  return null;
}

const signedIn = document.querySelector('nav') !== null;

document.addEventListener('input', (event) => {
  const form = /** @type {Field} */ (event.target).form;
  if (form && isKept(form)) save(form, false);
});
document.addEventListener('submit', (event) => {
  const form = /** @type {HTMLFormElement} */ (event.target);
  if (form.action.endsWith('/sign-out')) sessionStorage.clear();
  else if (isKept(form) && !form.closest('dialog')) save(form, true);
});
document.addEventListener('click', (event) => {
  if (/** @type {Element} */ (event.target).closest('.fields .buttons a')) forget(document); // the Cancel button
});
if (signedIn && !document.querySelector('[data-failed]')) {
  // Forms that were sent and are not shown again were accepted.
  const shown = new Set([...document.forms].map(keyOf));
  for (const key of Object.keys(sessionStorage)) {
    if (key.startsWith(prefix) && !shown.has(key) && JSON.parse(sessionStorage.getItem(key) ?? '{}').sent) sessionStorage.removeItem(key);
  }
}
restore(document);
