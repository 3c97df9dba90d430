/** The page layout: HTML escaping, the stylesheet, the script that refreshes the page, and the security headers. */
import { createHash } from 'node:crypto';

/** Escaped markup. Only `html` creates it, so strings from jobs cannot inject markup. */
class Html {
  readonly markup: string;

  constructor(markup: string) {
    this.markup = markup;
  }
}

export type { Html };

type Interpolation = Html | string | number | false | null | undefined | readonly Interpolation[];

/**
 * Template tag that escapes every interpolated value unless it is already `Html`. Values in attributes must be quoted.
 */
export function html(markup: TemplateStringsArray, ...parts: readonly Interpolation[]): Html {
  return new Html(markup.map((text, index) => text + toMarkup(parts[index])).join(''));
}

function toMarkup(part: Interpolation): string {
  if (part instanceof Html) return part.markup;
  if (Array.isArray(part)) return part.map(toMarkup).join('');
  if (part === false || part === null || part === undefined) return '';
  return `${part as string | number}`.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** The request header that carries a message, as a query string with the parameters `id` and `json`. */
export const MESSAGE_HEADER = 'polder-message';

/** The colours match those of the lab, Polder's browser-based simulator. */
const STYLE = `
:root { color-scheme: light dark; --paper: #fbfcfc; --sheet: #fff; --ink: #15222c; --ink-2: #4a5b67; --line: #dfe5e8;
  --line-2: #b4c0c7; --lead: #0067a3; --ask: #975500; --ask-soft: #fff3dc; --bad: #b84300; --soft: #eef3f5; }
@media (prefers-color-scheme: dark) { :root { --paper: #0f171d; --sheet: #141e25; --ink: #e9eff2; --ink-2: #adbbc4; --line: #25323b;
  --line-2: #465863; --lead: #5cb6ea; --ask: #f2b548; --ask-soft: #33280f; --bad: #ff9259; --soft: #1a262e; } }
* { box-sizing: border-box; margin: 0; }
body { background: var(--paper); color: var(--ink); font: 15px/1.5 system-ui, sans-serif; overflow-wrap: anywhere; }
main { max-width: 1080px; margin: 0 auto; padding: 48px 40px 80px; }
a { color: var(--lead); text-decoration: none; }
a:hover, p a { text-decoration: underline; }
:focus-visible { outline: 2px solid var(--lead); outline-offset: 2px; }
h1 { font-size: 29px; line-height: 1.27; font-weight: 500; }
code, pre { font: 13px/1.55 ui-monospace, SFMono-Regular, Menlo, Consolas, monospace; }
pre { margin-top: 8px; padding: 12px 14px; border-radius: 8px; background: var(--soft); white-space: pre-wrap; }
form { display: contents; }
button, textarea, .sure > summary { min-height: 36px; padding: 6px 14px; border: 1px solid var(--line-2); border-radius: 8px;
  background: var(--sheet); color: inherit; font: inherit; white-space: nowrap; }
button, summary { cursor: pointer; }
button:hover, .sure > summary:hover { border-color: var(--ink-2); }
.lead { margin-top: 6px; font-size: 17px; color: var(--ink-2); }
.quiet { color: var(--ink-2); }
.small { font-size: 13px; }
.bad { color: var(--bad); }
.ask { color: var(--ask); }
.note { margin: 20px 0; padding: 10px 14px; border-radius: 8px; background: var(--soft); }
.note.ask { background: var(--ask-soft); }
#held button { margin-left: 8px; }
aside { position: fixed; z-index: 2; inset: auto 16px 0; margin-inline: auto; width: fit-content; }
.row { display: flex; gap: 12px 24px; justify-content: space-between; align-items: flex-start; }
.row > :first-child { flex: 1; min-width: 0; }
.head { margin-top: 8px; }
table { width: 100%; margin-top: 32px; border-collapse: collapse; font-variant-numeric: tabular-nums; }
th, td { padding: 14px 0 14px 24px; border-bottom: 1px solid var(--line); text-align: right; font-weight: 400; vertical-align: top; }
td, thead th { white-space: nowrap; }
thead th { padding-block: 8px; font-size: 13px; color: var(--ink-2); }
th:first-child { width: 40%; padding-left: 0; text-align: left; }
tbody th a { font-size: 17px; font-weight: 500; margin-right: 8px; }
tbody th span { white-space: nowrap; }
td a { color: inherit; }
.lists { display: flex; gap: 40px; margin-top: 28px; border-bottom: 1px solid var(--line); }
.lists a { padding-bottom: 10px; margin-bottom: -1px; border-bottom: 2px solid transparent; color: var(--ink-2); white-space: nowrap; }
.lists a:hover { text-decoration: none; border-color: var(--line-2); }
.lists a[aria-current] { color: var(--ink); border-color: var(--lead); }
.lists b { display: block; font-size: 21px; font-weight: 500; font-variant-numeric: tabular-nums; }
ol { padding: 0; list-style: none; }
li { padding: 16px 0; border-bottom: 1px solid var(--line); }
li h2 { font-size: 15px; font-weight: 600; white-space: pre-wrap; }
.line { overflow: hidden; white-space: nowrap; text-overflow: ellipsis; }
.more { margin-top: 4px; }
.more > summary { color: var(--ink-2); }
.more[open] .once { display: none; }
.buttons { display: flex; flex-wrap: wrap; gap: 8px; }
.sure { position: relative; }
.sure > summary { display: block; }
.sure > div { position: absolute; z-index: 1; right: 0; top: 44px; width: 320px; max-width: calc(100vw - 32px); padding: 14px; border: 1px solid var(--line-2);
  border-radius: 8px; background: var(--sheet); }
.sure p:not(:first-child) { margin-top: 16px; }
.sure button { display: block; margin-top: 10px; color: var(--bad); border-color: var(--bad); }
progress { width: 200px; margin-right: 12px; accent-color: var(--lead); vertical-align: middle; }
.end { margin-top: 20px; align-items: center; }
.tools { display: flex; flex-wrap: wrap; gap: 12px 24px; justify-content: space-between; margin: 16px 0 4px; }
.find { display: flex; gap: 8px; align-items: center; min-width: 0; white-space: nowrap; }
textarea { min-width: 0; max-height: 120px; field-sizing: content; resize: none; white-space: pre-wrap; }
.find textarea { width: 220px; }
.send { display: flex; gap: 8px; align-items: flex-start; max-width: 480px; margin: 8px 0; }
.send textarea { flex: 1; }
@media (max-width: 760px) {
  main { padding: 24px 16px 64px; }
  h1 { font-size: 22px; }
  .lists { gap: 28px; }
  li .row { flex-direction: column; align-items: stretch; }
  .buttons { position: relative; }
  .sure { position: static; }
  .sure > div { left: 0; }
  thead { position: absolute; clip-path: inset(50%); width: 1px; overflow: hidden; }
  table { margin-top: 16px; }
  tbody tr { display: grid; grid-template-columns: repeat(3, 1fr); gap: 6px 12px; padding: 14px 0; border-bottom: 1px solid var(--line); }
  th, td { padding: 0; border: 0; text-align: left; }
  th:first-child { grid-column: 1 / -1; width: auto; }
  td::before { content: attr(data-label); display: block; font-size: 13px; color: var(--ink-2); }
}
`;

/**
 * Refreshes the elements marked `data-live`. One that the user is working in is held, so that no row moves under a
 * click, and a notice says so. The polling interval grows with the response time, so an open page keeps a healthy store
 * busy at most a tenth of the time.
 */
const SCRIPT = `
const here = new URL(location.href);
for (const name of ['outcome', 'count', 'do', 'handle', 'id', 'begun', 'age', 'name']) here.searchParams.delete(name);
if (here.href !== location.href) history.replaceState(null, '', here);
const [view, stale, held] = ['view', 'stale', 'held'].map((id) => document.getElementById(id));
const parts = (root) => [...root.querySelectorAll('[data-live]')];
const controls = (part) => [...part.querySelectorAll('a, button, summary')];
const content = (part) => part.innerHTML.replace(/<time .*?<.time>| open=""/g, '');
const isInUse = (part) =>
  part.querySelector('[open], li:has(button):hover, li:has(button) :focus-visible') ||
  (!getSelection().isCollapsed && getSelection().containsNode(part, true));
let latest = null;
function show(isForced) {
  held.hidden = true;
  if (parts(view).some(({ id }) => !latest.getElementById(id))) {
    const actionError = view.querySelectorAll('#action-error');
    view.replaceChildren(...actionError, ...latest.getElementById('view').cloneNode(true).childNodes);
    document.title = latest.title;
  }
  for (const part of parts(view)) {
    const fresh = latest.getElementById(part.id).cloneNode(true);
    if (content(part) === content(fresh)) {
      const times = fresh.querySelectorAll('time');
      part.querySelectorAll('time').forEach((time, index) => time.isEqualNode(times[index]) || time.replaceWith(times[index]));
    } else if (!isForced && isInUse(part)) {
      held.hidden = false;
    } else {
      const focused = controls(part).indexOf(document.activeElement);
      part.replaceChildren(...fresh.childNodes);
      if (!part.querySelector('li button')) controls(part)[focused]?.focus({ preventScroll: true });
    }
  }
}
function warn(reason) {
  held.hidden = true;
  stale.textContent = 'These figures are out of date. ' + reason;
  stale.hidden = document.getElementById('error') !== null;
}
async function update() {
  const slowTimer = setTimeout(warn, 10000, 'The server has not answered yet.');
  try {
    const response = await fetch(here, { signal: AbortSignal.timeout(60000) });
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    const isOwnPage = page.getElementById('view') !== null;
    const isUpdate = response.ok || (document.getElementById('error') && !document.getElementById('action-error'));
    if (isOwnPage && isUpdate) {
      latest = page;
      stale.hidden = true;
      show(false);
    } else {
      warn(isOwnPage ? page.querySelector('.lead').textContent : 'The server has sent another page.');
    }
    return response.ok;
  } catch {
    warn('The server does not answer.');
    return false;
  } finally {
    clearTimeout(slowTimer);
  }
}
async function poll() {
  if (parts(view).length === 0) return;
  const start = performance.now();
  const isUpdated = !document.hidden && (await update());
  setTimeout(poll, Math.min(isUpdated ? 60000 : 5000, Math.max(2000, 10 * (performance.now() - start))));
}
setTimeout(poll, 2000);
held.querySelector('button').addEventListener('click', () => show(true));
view.addEventListener('keydown', (event) => {
  if (event.target.id !== 'job' || event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  event.target.form.requestSubmit();
});
// The queue's name comes from the URL, because the HTML parser and a plain submission both rewrite line breaks.
view.addEventListener('submit', (event) => {
  if (!event.target.matches('.find')) return;
  event.preventDefault();
  const query = new URLSearchParams(new FormData(event.target));
  query.set('queue', here.searchParams.get('queue'));
  location.assign('?' + query);
});
`;

/**
 * Sends a message without leaving the page, so that its text survives an error. The message travels in a header,
 * because servers log URLs. Its id stays the same until its text changes, so the job drops a repeat.
 */
const MESSAGE_SCRIPT = `
const unsent = document.getElementById('unsent');
const drafts = new Map();
async function send(form) {
  const json = form.querySelector('textarea').value;
  if (drafts.get(form)?.json !== json) drafts.set(form, { json, id: crypto.getRandomValues(new Uint32Array(4)).join('-') });
  const headers = { '${MESSAGE_HEADER}': new URLSearchParams(drafts.get(form)) };
  const response = await fetch(form.action, { method: 'POST', headers, signal: AbortSignal.timeout(60000) });
  const page = new DOMParser().parseFromString(await response.text(), 'text/html');
  const isOwnPage = page.getElementById('view') !== null;
  if (isOwnPage && response.redirected) return location.assign(response.url);
  if (isOwnPage) return page.querySelector('#action-error, .lead').textContent;
  if (response.status === 431) return 'The message is too long for this server. Use the command "polder job send".';
  return 'The server has sent another page, with status ' + response.status + '. It is safe to press Send again.';
}
document.addEventListener('submit', async (event) => {
  if (!event.target.matches('.send')) return;
  event.preventDefault();
  if (isSending) return;
  unsent.hidden = true;
  const problem = await send(event.target).catch(() => 'The server does not answer. It is safe to press Send again.');
  if (problem === undefined) return;
  isSending = false;
  unsent.textContent = problem;
  unsent.hidden = false;
});
document.addEventListener('input', () => (unsent.hidden = true));
`;

/**
 * One gesture has one effect. A second press is dropped while the first is under way. The answer moves another control
 * under the pointer, so a click at the same place is ignored for a second. This script runs before anything is drawn.
 */
const GESTURE_SCRIPT = `
let isSending = false;
let click = null;
let last = null;
const shownAtMs = performance.now();
addEventListener('pageshow', () => (isSending = false));
addEventListener('click', (event) => {
  click = event.detail === 0 ? null : { x: event.clientX, y: event.clientY };
  const isSamePlace = click && last && Math.hypot(click.x - last.x, click.y - last.y) < (event.pointerType === 'touch' ? 48 : 16);
  if (isSamePlace && performance.now() - shownAtMs < 1000) event.preventDefault();
}, true);
addEventListener('submit', (event) => {
  if (event.target.method !== 'post') return;
  if (isSending) return event.preventDefault();
  isSending = true;
  // The user may stop a request that hangs.
  setTimeout(() => (isSending = false), 10000);
  sessionStorage.setItem('polder-last-press', JSON.stringify(click));
});
last = JSON.parse(sessionStorage.getItem('polder-last-press'));
sessionStorage.removeItem('polder-last-press');
`;

const toCspHash = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;

export const HEADERS = {
  'content-type': 'text/html; charset=utf-8',
  'content-security-policy': [
    "default-src 'none'",
    `script-src ${toCspHash(GESTURE_SCRIPT)} ${toCspHash(SCRIPT)} ${toCspHash(MESSAGE_SCRIPT)}`,
    `style-src ${toCspHash(STYLE)}`,
    'img-src data:',
    "connect-src 'self'",
    "form-action 'self'",
    "base-uri 'none'",
    "frame-ancestors 'none'",
  ].join('; '),
  'x-frame-options': 'DENY',
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  // The URL may contain a secret, so it is not sent to other sites. `no-referrer` would be too strict: browsers would
  // then omit the Origin header from the page's own forms.
  'referrer-policy': 'same-origin',
  'cache-control': 'no-store',
} as const;

export function renderDocument(title: string, main: Html): string {
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<link rel="icon" href="data:,">
<style>${new Html(STYLE)}</style>
<script>${new Html(GESTURE_SCRIPT)}</script>
</head>
<body>
<main><div id="view">${main}</div></main>
<aside aria-label="Updates" aria-live="polite">
<p id="unsent" class="note ask" hidden></p>
<p id="stale" class="note ask" hidden></p>
<p id="held" class="note ask" hidden>The jobs have changed. <button>Update</button></p>
</aside>
<script type="module">${new Html(SCRIPT)}</script>
<script type="module">${new Html(MESSAGE_SCRIPT)}</script>
</body>
</html>
`.markup;
}
