// @ts-check
// The log of a job: all its tasks merged by time, as the API streams them. Only the lines
// that can be seen are in the page, so that a long log does not slow the browser.

/** @typedef {{time?: string, task: string, instance?: number, run?: string, host?: string, stream?: string, note?: string, place?: string, line: string}} Line */

import { queryOf } from './times.js';
import { whileSeen, within } from './streams.js';

const view = /** @type {HTMLElement} */ (document.getElementById('log'));
const filters = /** @type {HTMLFormElement} */ (document.getElementById('log-filters'));
const followBox = /** @type {HTMLInputElement} */ (document.getElementById('log-follow'));
const wrapBox = /** @type {HTMLInputElement} */ (document.getElementById('log-wrap'));
const state = /** @type {HTMLElement} */ (document.getElementById('log-state'));
const why = /** @type {HTMLElement} */ (document.getElementById('log-why'));
const download = /** @type {HTMLAnchorElement} */ (document.getElementById('log-download'));

// Maximum number of buffered lines. When following, the oldest are dropped; otherwise reading stops, so
// that the visible lines stay.
const kept = 200_000;
const atFirst = 2_000;
const around = 50; // lines that are drawn above and below the viewport
const late = 1_000; // ms by which the clocks of agents may differ without mixing up the lines

/** @type {Line[]} */
let lines = [];
let height = 18;
let reading = new AbortController();
let drawn = false;
let stopped = false; // before the end of the log
let rejected = false; // the filters are not valid
let first = 0; // the first line that is drawn
let placed = 0; // where draw has scrolled to
let top = { index: 0, into: 0 }; // the first visible line, and how many pixels of it are above

/** Positions at which to resume the logs, by task and stream. @type {Map<string, string>} */
const places = new Map();
let since = ''; // time of the first line

/** The last note about each task after which it has written nothing. @type {Map<string, string>} */
const notes = new Map();

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium', hourCycle: 'h23' });
const calendar = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric' });
const today = new Date().toDateString();

/** @param {Line} line */
const sourceOf = (line) => (line.instance !== undefined ? String(line.instance) : line.run ?? '');

/**
 * A colour for each instance or run, the same every time.
 * @param {Line} line
 */
function hue(line) {
  let sum = line.instance ?? 0;
  for (const c of line.run ?? '') sum = (sum * 31 + c.charCodeAt(0)) % 997;
  return `hue-${sum % 7}`;
}

/**
 * Writes text with its ANSI colours; other control sequences are left out.
 * @param {HTMLElement} into
 * @param {string} text
 */
function colour(into, text) {
  let style = '';
  for (const part of text.split(/(\x1b\[[0-9;]*m)/)) {
    const code = /^\x1b\[([0-9;]*)m$/.exec(part);
    if (code) {
      for (const n of (code[1] || '0').split(';').map(Number)) {
        if (n === 0) style = '';
        else if (n === 1) style += ' ansi-bold';
        else if ((n >= 30 && n <= 37) || (n >= 90 && n <= 97)) style = style.replace(/ ansi-\d/, '') + ` ansi-${n % 10}`;
        else if (n === 39) style = style.replace(/ ansi-\d/, '');
      }
      continue;
    }
    const clean = part.replace(/\x1b\[[0-9;?]*[A-Za-z]|[\x00-\x08\x0b-\x1f]/g, '');
    if (!clean) continue;
    if (style) {
      const span = document.createElement('span');
      span.className = style.trim();
      span.textContent = clean;
      into.append(span);
    } else {
      into.append(clean);
    }
  }
}

/** @param {Line} line */
function rowOf(line) {
  const row = document.createElement('div');
  row.className = line.stream === 'stderr' ? 'row stderr' : 'row';
  if (line.time) {
    const at = document.createElement('time');
    const written = new Date(line.time);
    at.textContent = (written.toDateString() === today ? '' : calendar.format(written) + ' ') + clock.format(written);
    at.title = written.toLocaleString();
    row.append(at);
  }
  const source = document.createElement('span');
  source.className = 'source ' + hue(line);
  source.textContent = sourceOf(line);
  source.title = [line.task, line.host, line.stream].filter(Boolean).join(' · ');
  row.append(source);
  if (line.note) {
    row.append(Object.assign(document.createElement('i'), { textContent: line.note }));
  } else {
    colour(row, line.line);
  }
  return row;
}

/** Finds the first visible line. */
function look() {
  const at = view.scrollTop;
  const rows = /** @type {HTMLElement[]} */ ([...view.children].slice(1, -1));
  const i = rows.findIndex((row) => row.offsetTop + row.offsetHeight > at);
  const row = rows[i];
  if (row && row.offsetTop <= at) {
    top = { index: first + i, into: at - row.offsetTop };
  } else { // between the rows that are drawn, and the end that was dragged to
    const below = row ? 0 : at - (view.children[rows.length + 1] instanceof HTMLElement ? /** @type {HTMLElement} */ (view.children[rows.length + 1]).offsetTop : 0);
    top = { index: row ? Math.floor(at / height) : first + rows.length + Math.floor(below / height), into: 0 };
  }
  top.index = Math.max(0, Math.min(top.index, lines.length - 1));
}

/**
 * Draws the lines in and around the viewport. The line at the top stays there, unless the page follows the end.
 * @param {boolean} [found] whether top is up to date
 */
function draw(found) {
  drawn = false;
  const follow = followBox.checked;
  if (!follow && !found) look();
  view.classList.toggle('wrap', wrapBox.checked);
  const room = Math.ceil(view.clientHeight / height);
  const from = follow ? lines.length - room : top.index;
  first = Math.max(0, from - around);
  const last = Math.min(lines.length, from + room + around);
  const before = document.createElement('div');
  const after = document.createElement('div');
  before.style.height = `${first * height}px`; // wrapped lines are taller, which only the scroll bar shows
  after.style.height = `${(lines.length - last) * height}px`;
  view.replaceChildren(before, ...lines.slice(first, last).map(rowOf), after);
  const row = /** @type {HTMLElement | undefined} */ (view.children[1 + top.index - first]);
  const at = follow ? view.scrollHeight : row ? row.offsetTop + top.into : 0;
  if (view.scrollTop !== at) view.scrollTop = at;
  placed = view.scrollTop;
}

function drawSoon() {
  if (drawn) return;
  drawn = true;
  requestAnimationFrame(() => draw());
}

/**
 * Adds lines at the end, or in order if they are late because their agent was slow.
 * @param {Line[]} news
 */
function add(news) {
  const timeOf = (/** @type {Line | undefined} */ line) => (line?.time ? Date.parse(line.time) : NaN);
  const newest = timeOf(lines[lines.length - 1]);
  if (!news.some((line) => timeOf(line) < newest - late)) {
    for (const line of news) lines.push(line);
    drawSoon();
    return;
  }
  look();
  const atTop = lines[top.index];
  for (const line of news) {
    const at = timeOf(line);
    let i = lines.length;
    while (i > 0 && timeOf(lines[i - 1]) > at) i--;
    lines.splice(i, 0, line);
  }
  top.index = Math.max(0, lines.indexOf(atTop));
  draw(true);
}

/**
 * Records the resume position of a task's log, and reports whether to show a line. After a
 * reconnection, notes about tasks are resent.
 * @param {Line} line
 */
function isNew(line) {
  if (!line.note) {
    places.set(`${line.task}:${line.stream}`, line.place ?? '');
    since ||= line.time ?? '';
    why.hidden = true;
    notes.delete(line.task);
    return true;
  }
  if (notes.get(line.task) === line.note) return false;
  notes.set(line.task, line.note);
  explain();
  return true;
}

/** Shows why there are no lines, until there are some. */
async function explain() {
  const { signal } = reading;
  if (places.size > 0 || rejected) return;
  const response = await fetch(`${within('jobs')}/${view.dataset.job}/logs/why?${queryOf(filters)}`, { signal }).catch(() => undefined);
  if (!response?.ok || places.size > 0 || rejected) return;
  why.textContent = await response.text();
  why.hidden = places.size > 0 || signal.aborted;
}

/** Returns the log query: it resumes after the last line read, or else starts as the filters specify. */
function request() {
  const query = queryOf(filters);
  for (const name of ['instance', 'run']) {
    const items = query.get(name)?.split(/[\s,]+/).filter(Boolean) ?? [];
    if (items.length > 0) query.set(name, items.join(','));
    else query.delete(name);
  }
  query.set('follow', 'true');
  query.set('patience', '300ms'); // add() puts late lines in their place
  if (places.size > 0) {
    query.set('after', [...places].map(([stream, place]) => `${stream}:${place}`).join(','));
    if (since) query.set('from', since); // for tasks that have written nothing so far
  } else if (!query.has('from')) {
    query.set('lines', String(atFirst));
  }
  return query;
}

/** Says that the page may lack earlier lines, or returns '' if it has all. */
function lackedLines() {
  const limit = queryOf(filters).has('from') ? kept : atFirst;
  if (lines.length < limit) return '';
  return `The last ${lines.length.toLocaleString()} lines. For earlier ones, choose a time, or download all.`;
}

/**
 * Shows why the log cannot be read: beside a filter, if that is the cause.
 * @param {{detail?: string, errors?: {location?: string}[]}} problem
 */
function showProblem({ detail, errors }) {
  const name = errors?.[0]?.location?.replace(/^query\.|\[.*/g, '') ?? '';
  const field = filters.elements.namedItem(name);
  rejected = field instanceof HTMLElement;
  state.textContent = rejected ? '' : detail ?? '';
  if (!(field instanceof HTMLElement)) return;
  const textContent = name === 'instance' ? 'Write numbers, separated by commas.' : 'This filter is not valid.';
  field.after(Object.assign(document.createElement('span'), { className: 'filter-error', role: 'alert', textContent }));
  why.hidden = true;
}

/**
 * Reads the log until the connection ends, resuming after the last line that was read.
 * @param {import('./streams.js').Connection} connection
 * @param {AbortSignal} changed ends reading with these filters
 */
async function read({ signal, heard }, changed) {
  const end = new AbortController();
  for (const reason of [signal, changed]) reason.addEventListener('abort', () => end.abort());
  try {
    // Use POST, because the positions of many tasks are too long for a URL.
    const response = await fetch(`${within('api/v1/jobs')}/${view.dataset.job}/log`, { method: 'POST', body: request(), signal: end.signal });
    if (response.status === 401) location.reload(); // to sign in
    if (!response.ok || !response.body) {
      showProblem(await response.json().catch(() => ({ detail: response.statusText })));
      return response.status < 500 && response.status !== 429;
    }
    heard(3000);
    if (lines.length === 0) state.textContent = '';
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = ''; ;) {
      const { value, done } = await reader.read();
      if (done) break;
      heard();
      const texts = (rest + value).split('\n');
      rest = texts.pop() ?? '';
      const news = texts.filter((text) => text.trim()).map((text) => /** @type {Line} */ (JSON.parse(text))).filter(isNew);
      if (news.length > 0) add(news);
      if (lines.length > kept && !followBox.checked) {
        stopped = true;
        state.textContent = `${lines.length.toLocaleString()} lines. Follow to see the latest, or choose a later time.`;
        return true;
      }
      if (lines.length > kept) lines.splice(0, lines.length - kept);
      state.textContent = lackedLines() || `${lines.length.toLocaleString()} lines`;
    }
    state.textContent = `All tasks have ended. ${lackedLines()}`.trim();
    explain();
    return true;
  } catch (error) {
    if (changed.aborted) return true;
    if (!signal.aborted) state.textContent = 'The connection was lost. Reconnecting…';
    return false;
  }
}

/** Restarts the log with the filters of the form. */
function begin() {
  reading.abort();
  reading = new AbortController();
  const { signal } = reading;
  lines = [];
  places.clear();
  notes.clear();
  since = '';
  stopped = false;
  rejected = false;
  filters.querySelector('.filter-error')?.remove();
  const query = queryOf(filters);
  history.replaceState(null, '', location.pathname + (String(query) && '?' + query));
  download.search = String(query);
  if (query.has('from')) followBox.checked = false;
  top = { index: 0, into: 0 };
  draw(true);
  state.textContent = 'Reading…';
  why.hidden = true;
  setTimeout(() => { if (!signal.aborted) explain(); }, 1000);
  whileSeen((connection) => read(connection, signal));
}

for (const label of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll('[data-script]'))) label.hidden = false;
const probe = rowOf({ task: '', line: 'x' });
view.replaceChildren(probe);
height = probe.getBoundingClientRect().height || height;

filters.addEventListener('submit', (event) => { event.preventDefault(); begin(); });
filters.addEventListener('change', (event) => {
  if (event.target === followBox && stopped) {
    /** @type {HTMLInputElement} */ (filters.elements.namedItem('from')).value = '';
    begin();
  } else if (event.target === followBox || event.target === wrapBox) drawSoon();
  else begin();
});
view.addEventListener('scroll', () => {
  if (view.scrollTop === placed) return; // by draw, not by the reader
  const atEnd = view.scrollTop + view.clientHeight >= view.scrollHeight - 2 * height;
  if (followBox.checked !== atEnd && !drawn && !stopped) followBox.checked = atEnd; // scrolling back stops following
  if (!atEnd) drawSoon();
}, { passive: true });
new ResizeObserver(drawSoon).observe(view);
begin();
