// Keeps the live parts of a page current, and says so when they are not.
import { $, $$, on, parse, say, serverTime } from './dom.js';

// An update changes only the nodes that differ, so focus, ticks, typed text, a selection and scroll positions stay
// where they are. keyOf names what a node stands for. A node is never reused for another key.
const rows = 'tr, li';
const changing = ['until', 'opened'];
const addressOf = (element) => {
  const address = element.getAttribute('formaction') ?? element.getAttribute('href');
  if (address === null) return '';
  const url = new URL(address, location.href);
  for (const name of changing) url.searchParams.delete(name);
  return url.href;
};
const keyOf = (node) => {
  if (!node) return undefined;
  if (!(node instanceof Element)) return node.nodeName;
  const key = (text) => `${node.nodeName} ${text}`;
  if (node.id) return key(node.id);
  if (node.matches('[type=checkbox]')) return key(`${node.getAttribute('name')}=${node.getAttribute('value')}`);
  if (node.matches('input, textarea, select')) return key(node.getAttribute('name'));
  if (node.matches('details')) return key($('summary', node).firstChild?.textContent);
  if (node.matches('dt, dd')) return key((node.matches('dt') ? node : node.previousElementSibling)?.textContent);
  if (node.matches('form')) return key(keyOf($('[formaction]', node)));
  if (!node.matches(rows)) return key(addressOf(node) || $(':scope > b', node)?.textContent || node.getAttribute('class'));
  if (node.closest('thead')) return key('head');
  return key(keyOf($('[name=target]', node) ?? $('[formaction]', node) ?? $('a[data-row]', node) ?? $('a', node)) ?? node.firstElementChild?.textContent);
};

const patchText = (old, text) => {
  let start = 0, end = 0;
  const shorter = Math.min(old.length, text.length);
  while (start < shorter && old.data[start] === text[start]) start++;
  while (end < shorter - start && old.data.at(-1 - end) === text.at(-1 - end)) end++;
  old.replaceData(start, old.length - start - end, text.slice(start, text.length - end));
};

const patch = (old, fresh) => {
  if (!(old instanceof Element)) return old.data === fresh.data || patchText(old, fresh.data);
  if (old.matches('textarea, select, input:not([type=hidden]), .refusal')) return; // they are the user's
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    const isLocal = name === 'open' || name === 'tabindex' || name === 'hidden' && old.matches('[data-copy]');
    if (isLocal || value === old.getAttribute(name)) continue;
    if (value === null) old.removeAttribute(name);
    else old.setAttribute(name, value);
  }

  const spare = new Map();
  for (const node of old.childNodes) {
    const key = keyOf(node);
    (spare.get(key) ?? spare.set(key, []).get(key)).push(node);
  }
  const pairs = [...fresh.childNodes].map((node) => [spare.get(keyOf(node))?.shift(), node]);
  for (const node of [...spare.values()].flat()) node.remove();

  // A node that is moved loses its focus and its selection, so others move around it.
  const stays = (node, next) => node.contains(document.activeElement) || getSelection()?.containsNode(node, true) || node === next.nextElementSibling && !(next instanceof Element);
  let next = old.firstChild;
  for (const [kept, node] of pairs) {
    if (kept) patch(kept, node);
    const isAhead = kept instanceof Element && next && next.compareDocumentPosition(kept) & Node.DOCUMENT_POSITION_FOLLOWING;
    if (kept && kept === next || isAhead && stays(kept, next)) next = kept.nextSibling;
    else old.insertBefore(kept ?? node, next);
  }
};

// The focus of a node that has gone passes to one with its key, or else to its part: never to another row.
const put = (fresh) => {
  const part = document.getElementById(fresh.id), focused = document.activeElement;
  if (!part) return;
  const key = part.contains(focused) && keyOf(focused);
  patch(part, fresh);
  if (!key || focused === document.activeElement) return;
  const twins = $$('a, button, input, textarea, summary', part).filter((element) => keyOf(element) === key);
  const heir = focused?.isConnected ? focused : twins.length === 1 ? twins[0] : Object.assign(part, { tabIndex: -1 });
  heir.focus({ preventScroll: true });
};

// A click is ignored if an update has just put another row where the user has aimed. A person needs reactionMs to see that.
const reactionMs = 600, aims = `${rows}, form`;
const moved = new WeakMap();
let pointer, intruder;
const aimed = () => pointer && document.elementFromPoint(pointer.x, pointer.y)?.closest(aims);
const topOf = (row) => Math.round(row.getBoundingClientRect().top);
const guarded = (update) => {
  const before = aimed(), tops = new Map($$(aims).map((row) => [row, topOf(row)]));
  update();
  if (aimed() !== before) intruder = { row: aimed(), at: Date.now() };
  for (const row of $$(aims)) if (tops.get(row) !== topOf(row)) moved.set(row, Date.now());
};
on('pointermove', (e) => {
  if (e.pointerType === 'touch') return;
  if (Date.now() - intruder?.at > reactionMs && (e.x !== pointer.x || e.y !== pointer.y)) intruder = null;
  pointer = { x: e.x, y: e.y };
});
document.addEventListener('click', (e) => {
  const row = e.detail > 0 && e.target instanceof Element && e.target.closest('a, button, input, summary')?.closest(aims);
  const hasMoved = row && (e.pointerType === 'touch' ? Date.now() - moved.get(row) < reactionMs : row === intruder?.row);
  intruder = null;
  $('#moved').hidden = !hasMoved;
  if (!hasMoved) return;
  e.preventDefault();
  e.stopPropagation();
}, true);

// The server reports after each read, and rests for 10 seconds at most unless the page is very slow. A stream has the login
// with which it began, so it is renewed.
const silenceMs = 15_000, renewMs = 60_000, retryMs = 2000, refusedRetryMs = 10_000;
const address = document.body.dataset.events ?? '';
let events, heardAt = Date.now(), connectAt = 0;
const clock = () => `${new Date(serverTime(heardAt)).toISOString().slice(11, 19)} UTC`;
const indicate = (text) => {
  say($('#live span'), text);
  $('#live').hidden = false;
  $('#live').classList.toggle('stale', text !== 'Live');
};

// notLive says since when the page has not been live, and why if there is a problem.
const notLive = (problem) => guarded(() => {
  indicate(address ? `Not live since ${clock()}` : `As of ${clock()}`);
  if (!problem) return;
  say($('#offline strong'), problem);
  $('#offline').hidden = false;
});

// A page whose login has ended, or whose subject is gone, must not go on showing its data.
const leaveIfGone = async (page) => {
  const answer = await fetch(page, { method: 'HEAD' }).catch(() => null);
  if (answer && [401, 403, 404].includes(answer.status)) location.reload();
};

// The form for a login tells the other windows to check theirs. A page that was asleep has missed that.
const logins = new BroadcastChannel('logins');
const checkLogin = () => $('[action$="/logout"]') && leaveIfGone($('.brand').href);
if ($('[name=token]')) logins.postMessage('ended');
else logins.onmessage = checkLogin;
addEventListener('pageshow', (e) => e.persisted && checkLogin());
on('visibilitychange', () => document.hidden || checkLogin());

const connect = (updated) => {
  events?.close();
  events = new EventSource(address);
  connectAt = Date.now() + renewMs;
  let parts = [];
  events.addEventListener('put', (e) => parts.push(...parse(e.data).children));
  events.addEventListener('status', (e) => {
    if (e.data) return notLive(e.data);
    heardAt = Date.now();
    if (parts.length > 0 || !$('#offline').hidden) {
      guarded(() => {
        $('#offline').hidden = true;
        parts.forEach(put);
        updated();
      });
    }
    parts = [];
    indicate('Live');
  });
  events.onerror = () => {
    const refused = events.readyState === EventSource.CLOSED;
    events.close();
    connectAt = Date.now() + (refused ? refusedRetryMs : retryMs);
    notLive(refused ? 'The server sends no updates: it is not ready, or too many pages are live.' : 'The server cannot be reached.');
    if (refused) leaveIfGone(location.href);
  };
};

// follow calls updated after each update. A hidden tab has no stream, because a browser opens only six connections to a server.
export const follow = (updated) => {
  if (!address) return $('.bar [aria-current]') && notLive();
  let shownAt = Date.now();
  const check = () => {
    if (document.hidden) return;
    const isSilent = Date.now() - Math.max(heardAt, shownAt) > silenceMs;
    if (isSilent && $('#offline').hidden) notLive('The server has sent nothing for a while.');
    if (Date.now() >= connectAt) connect(updated);
  };
  const pause = () => {
    events?.close();
    connectAt = 0;
    notLive();
  };
  const resume = () => {
    shownAt = Date.now();
    check();
  };
  on('visibilitychange', () => (document.hidden ? pause() : resume()));
  addEventListener('pagehide', pause);
  addEventListener('pageshow', resume);
  setInterval(check, 500);
  check();
};
