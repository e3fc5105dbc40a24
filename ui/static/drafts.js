// @ts-check
// Drafts of forms survive a reload, a restart of the scheduler and the end of the session.
// A draft stays in this tab until the form is accepted or cancelled, or the user signs out.

/** @typedef {{at: number, sent: boolean, values: [string, string][]}} Draft */
/** @typedef {HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement} Field */

const prefix = 'perigee-draft ';
const dialogKey = 'perigee-dialog';

/** @param {HTMLFormElement} form */
const keyOf = (form) => prefix + form.action;

/**
 * Returns the fields that a draft keeps. The hidden ones say what the text is based on, and which request it is.
 * @param {HTMLFormElement} form
 */
const fieldsOf = (form) => /** @type {Field[]} */ ([...form.querySelectorAll('input:not([name=confirm]), textarea:not(.secret), select')]);

/** @param {Field} field */
const valueOf = (field) => (field.type === 'checkbox' ? String(/** @type {HTMLInputElement} */ (field).checked) : field.value);

/**
 * @param {Field} field
 * @param {string} value
 */
function fill(field, value) {
  if (field.type === 'checkbox') /** @type {HTMLInputElement} */ (field).checked = value === 'true';
  else field.value = value;
}

/**
 * @param {HTMLFormElement} form
 * @param {boolean} sent
 */
export function save(form, sent) {
  /** @type {Draft} */
  const draft = { at: Date.now(), sent, values: fieldsOf(form).map((field) => [field.name, valueOf(field)]) };
  try {
    sessionStorage.setItem(keyOf(form), JSON.stringify(draft));
  } catch { /* storage is full or forbidden: the form works without drafts */ }
}

/** @param {HTMLFormElement} form */
export const forget = (form) => sessionStorage.removeItem(keyOf(form));

/**
 * Restores the draft of a form, and returns the fields that this has changed.
 * @param {HTMLFormElement} form
 */
export function restore(form) {
  const text = sessionStorage.getItem(keyOf(form));
  if (!text) return [];
  /** @type {Draft} */
  const draft = JSON.parse(text);
  const values = new Map(draft.values);
  const changed = fieldsOf(form).filter((field) => values.has(field.name) && values.get(field.name) !== valueOf(field));
  const hasText = changed.some((field) => field.type !== 'hidden');
  // A form that was sent keeps its idempotency key even without text, since the response may have been lost.
  if (!hasText && !draft.sent) return [];
  for (const field of changed) fill(field, values.get(field.name) ?? '');
  const note = document.createElement('p');
  note.className = 'note';
  note.textContent = `This is what you ${hasText ? 'typed' : 'sent'} at ${new Date(draft.at).toLocaleTimeString()}. `;
  const discard = Object.assign(document.createElement('button'), { type: 'button', textContent: 'Discard it' });
  discard.onclick = () => {
    forget(form);
    location.reload();
  };
  note.append(discard);
  form.before(note);
  return changed;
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
  const isSignedIn = document.querySelector('nav') !== null;
  if (isSignedIn) remember(null); // the user has navigated elsewhere
  return null;
}

document.addEventListener('submit', (event) => {
  if (/** @type {HTMLFormElement} */ (event.target).action.endsWith('/sign-out')) sessionStorage.clear();
});
