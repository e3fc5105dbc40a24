// @ts-check
// Shared by all pages: relative times, live fragments, filters and keyboard shortcuts. Pages work
// without it.

import { dialog } from './forms.js';
import { whileSeen, within } from './streams.js';
import { queryOf } from './times.js';

const relative = new Intl.RelativeTimeFormat(undefined, { numeric: 'always', style: 'narrow' });
const exact = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/**
 * Truncates to the largest unit, as the command line does.
 * @param {number} seconds from now, negative in the past
 */
function inWords(seconds) {
  const size = Math.abs(seconds);
  if (size < 60) return relative.format(Math.trunc(seconds), 'second');
  if (size < 3600) return relative.format(Math.trunc(seconds / 60), 'minute');
  if (size < 48 * 3600) return relative.format(Math.trunc(seconds / 3600), 'hour');
  return relative.format(Math.trunc(seconds / 86400), 'day');
}

/**
 * Shows times relative to now, with the exact one in the reader's zone on hover.
 * @param {ParentNode} root
 */
function showTimes(root) {
  for (const time of /** @type {NodeListOf<HTMLTimeElement>} */ (root.querySelectorAll('time[datetime]'))) {
    const at = new Date(time.dateTime);
    const text = inWords((at.getTime() - Date.now()) / 1000);
    if (time.textContent !== text) time.textContent = text;
    time.title = exact.format(at);
  }
}

/**
 * Patches the children of from to match those of to, with minimal changes: focus, selection
 * and scrolling stay where they are.
 * @param {Node} from
 * @param {Node} to
 */
export function morph(from, to) {
  const wanted = [...to.childNodes];
  wanted.forEach((next, i) => {
    const now = from.childNodes[i];
    if (!now) {
      from.appendChild(next);
    } else if (now.nodeType !== next.nodeType || now.nodeName !== next.nodeName) {
      from.replaceChild(next, now);
    } else if (now instanceof Element && next instanceof Element) {
      for (const { name } of [...now.attributes]) if (!next.hasAttribute(name) && name !== 'open') now.removeAttribute(name);
      for (const { name, value } of [...next.attributes]) if (now.getAttribute(name) !== value && !(now.localName === 'time' && name === 'title')) now.setAttribute(name, value);
      if (now.localName !== 'time' && !now.hasAttribute('data-keep')) morph(now, next);
    } else if (now.nodeValue !== next.nodeValue) {
      now.nodeValue = next.nodeValue;
    }
  });
  while (from.childNodes.length > wanted.length) from.lastChild?.remove();
}

/**
 * Updates a live fragment of the page.
 * @param {string} part
 * @param {string} html
 */
function update(part, html) {
  const element = document.querySelector(`[data-part="${CSS.escape(part)}"]`);
  if (!element) return;
  const next = document.createElement('div');
  next.innerHTML = html; // rendered and escaped by the server, like the page itself
  const boxes = () => /** @type {HTMLInputElement[]} */ ([...element.querySelectorAll('input[type=checkbox]')]);
  const chosen = new Set(boxes().filter((box) => box.checked).map((box) => box.value));
  morph(element, next);
  for (const box of boxes()) box.checked = chosen.has(box.value); // rows may have moved
  element.dispatchEvent(new Event('perigee-content', { bubbles: true }));
}

/**
 * Keeps the live fragments of the page up to date until the connection ends.
 * @param {import('./streams.js').Connection} connection
 * @returns {Promise<boolean>}
 */
const follow = ({ signal, heard }) => new Promise((done) => {
  const stream = new EventSource(within('live?at=') + encodeURIComponent(location.pathname + location.search));
  const end = () => { stream.close(); done(false); };
  signal.addEventListener('abort', end);
  stream.onerror = end;
  stream.addEventListener('gone', () => location.reload());
  stream.addEventListener('part', (event) => {
    heard();
    const { part, html } = JSON.parse(/** @type {MessageEvent} */ (event).data);
    update(part, html);
  });
});

document.addEventListener('perigee-content', (event) => showTimes(/** @type {Element} */ (event.target)));

document.addEventListener('click', (event) => {
  const target = /** @type {Element} */ (event.target);
  for (const menu of document.querySelectorAll('.menu[open]')) if (!menu.querySelector('summary')?.contains(target)) menu.removeAttribute('open');
});

/** @type {HTMLInputElement | null} */
let last = null;

// Shift-click selects a range of checkboxes.
document.addEventListener('click', (event) => {
  const box = /** @type {HTMLInputElement} */ (event.target);
  if (!box.matches('input[type=checkbox]') || !box.form) return;
  const boxes = /** @type {HTMLInputElement[]} */ ([...box.form.querySelectorAll(`input[type=checkbox][name="${CSS.escape(box.name)}"]`)]);
  const [from, to] = [last ? boxes.indexOf(last) : -1, boxes.indexOf(box)].sort((a, b) => a - b);
  if (event.shiftKey && from >= 0) for (const other of boxes.slice(from, to + 1)) other.checked = box.checked;
  last = box;
});

for (const form of /** @type {NodeListOf<HTMLFormElement>} */ (document.querySelectorAll('form[data-submit]'))) {
  /** @type {number | undefined} */
  let wait;
  const submit = () => {
    const query = queryOf(form);
    location.replace(location.pathname + (String(query) && '?' + query));
  };
  form.addEventListener('submit', (event) => { event.preventDefault(); submit(); });
  form.addEventListener('change', (event) => {
    clearTimeout(wait);
    wait = setTimeout(submit, /** @type {HTMLInputElement} */ (event.target).type === 'datetime-local' ? 1500 : 50); // it changes with each digit
  });
}

/** @type {Record<string, [string, () => void]>} */
const keys = {
  '/': ['Search', () => /** @type {HTMLElement | null} */ (document.querySelector('.search input'))?.focus()],
  n: ['Now', () => location.assign(within(''))],
  j: ['Jobs', () => location.assign(within('jobs'))],
  a: ['Agents', () => location.assign(within('agents'))],
  h: ['History', () => location.assign(within('history'))],
  '?': ['This list', showKeys],
};

function showKeys() {
  dialog.innerHTML = '<h1>Keyboard shortcuts</h1><table></table><p class="buttons"><a class="button" href="#" data-close>Close</a></p>';
  const table = /** @type {HTMLTableElement} */ (dialog.querySelector('table'));
  for (const [key, [what]] of Object.entries(keys)) {
    const row = table.insertRow();
    row.insertCell().appendChild(document.createElement('code')).textContent = key;
    row.insertCell().textContent = what;
  }
  dialog.showModal();
}

document.addEventListener('keydown', (event) => {
  const at = /** @type {HTMLElement} */ (event.target);
  if (event.ctrlKey || event.metaKey || event.altKey || at.closest('input, textarea, select, [contenteditable]') || dialog.open) return;
  const key = keys[event.key];
  if (!key) return;
  event.preventDefault();
  key[1]();
});

document.querySelector('.top [aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'center' }); // on a phone
showTimes(document);
setInterval(() => { if (!document.hidden) showTimes(document); }, 5000);
if (document.body.hasAttribute('data-live')) whileSeen(follow);
