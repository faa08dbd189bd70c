// The console works without this file. It adds live parts, running times, keys, and questions
// in a dialog.
'use strict';
(() => {
  const $ = (selector, root = document) => root.querySelector(selector);
  const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];
  const on = (type, listener) => document.addEventListener(type, listener);
  const parse = (html) => Object.assign(document.createElement('template'), { innerHTML: html }).content;
  const say = (element, text) => { if (element.textContent !== text) element.textContent = text; };
  if ($('#outcome')) history.replaceState(null, '', $('#outcome a').href);

  // Times follow the clock of the server.
  const skew = Date.parse(document.documentElement.dataset.now) - Date.now();
  const units = [[86400, 'd'], [3600, 'h'], [60, 'min'], [1, 's']];
  const duration = (seconds) => {
    const [[size, name] = units[3], next] = units.filter(([unit]) => unit <= seconds);
    const rest = next && Math.floor(seconds % size / next[0]);
    return `${Math.floor(seconds / size)} ${name}${rest ? ` ${rest} ${next[1]}` : ''}`;
  };
  const timeText = (time) => {
    const past = Math.round((Date.now() + skew - Date.parse(time.dateTime)) / 1000);
    if (sessionStorage.exact) return time.dateTime.slice(Math.abs(past) < 43200 ? 11 : 0, 19).replace('T', ' ');
    if (time.dataset.is === 'age') return duration(Math.max(past, 0));
    return past < 0 ? `in ${duration(-past)}` : past < 2 ? 'just now' : `${duration(past)} ago`;
  };

  // A new part replaces the element with its id as soon as the user is not working in it.
  const parts = new Map();
  const inUse = (part) => $('dialog[open]') || part.matches(':focus-within, :active')
    || !getSelection().isCollapsed && getSelection().containsNode(part, true)
    || $$('textarea, input:not([type=checkbox])', part).some((field) => field.value !== field.defaultValue);
  const keep = (old, fresh, selector, property, name) => {
    const before = new Map($$(selector, old).map((element) => [name(element), element[property]]));
    for (const element of $$(selector, fresh)) element[property] = before.get(name(element)) ?? element[property];
  };
  const refresh = () => {
    for (const [id, fresh] of parts) {
      const old = document.getElementById(id);
      if (!old || inUse(old)) continue;
      keep(old, fresh, '[type=checkbox]', 'checked', (box) => box.value);
      keep(old, fresh, 'details', 'open', (details) => $('summary', details).firstChild.textContent);
      old.replaceWith(fresh);
      parts.delete(id);
    }
    for (const time of $$('time:not([data-is=clock])')) say(time, timeText(time));
    for (const count of $$('[data-count]')) say(count, `${$$('tbody :checked', count.closest('form')).length}`);
    for (const copy of $$('[data-copy]')) copy.hidden = !navigator.clipboard;
  };
  setInterval(() => document.hidden || refresh(), 500);
  refresh();

  // A hidden tab has no stream, because a browser opens only six connections to a server.
  let events, retry;
  const status = (problem) => {
    if (problem && $('#offline').hidden) say($('#live span'), `Not live since ${new Date(Date.now() + skew).toISOString().slice(11, 19)}`);
    if (!problem) say($('#live span'), 'Live');
    say($('#offline strong'), problem);
    [$('#live').hidden, $('#offline').hidden] = [false, !problem];
  };
  const connect = () => {
    clearTimeout(retry);
    events?.close();
    if (document.hidden || !document.body.dataset.events) return;
    events = new EventSource(document.body.dataset.events);
    events.addEventListener('put', (e) => { for (const part of parse(e.data).children) parts.set(part.id, part); refresh(); });
    events.addEventListener('status', (e) => status(e.data));
    events.onerror = () => {
      const refused = events.readyState === EventSource.CLOSED;
      status(refused ? 'The server is not ready, or the login has expired: reload to see why.' : 'The server cannot be reached.');
      events.close();
      retry = setTimeout(connect, refused ? 10000 : 2000);
    };
  };
  on('visibilitychange', connect);
  connect();

  on('change', (e) => {
    if (e.target.matches('[data-all]')) for (const box of $$('tbody [type=checkbox]', e.target.form)) box.checked = e.target.checked;
    refresh();
  });
  on('click', async ({ target }) => {
    if (target.matches('[data-copy]')) await navigator.clipboard.writeText(target.dataset.copy).then(() => say(target, 'Copied'));
  });

  // A question is a page of its own, which is shown here as a dialog.
  on('submit', async (e) => {
    const button = e.submitter, dialog = $('#question');
    if (!button?.matches('[data-asks]')) return;
    e.preventDefault();
    const answer = await fetch(button.formAction, { method: 'POST', body: new URLSearchParams(new FormData(e.target)) }).catch(() => null);
    const html = await answer?.text().catch(() => undefined);
    if (html === undefined) return status('The server cannot be reached.');
    dialog.replaceChildren($('main > .sheet', parse(html)) ?? answer.statusText);
    $('[data-close]', dialog)?.addEventListener('click', (click) => { click.preventDefault(); dialog.close(); });
    dialog.onclose = () => button.focus();
    if (!dialog.open) dialog.showModal();
  });

  // No key changes data.
  let previous;
  const move = (by) => {
    const rows = $$('a[data-row]');
    rows[Math.min(Math.max(rows.indexOf(document.activeElement) + by, 0), rows.length - 1)]?.focus();
  };
  const keys = {
    j: () => move(1), k: () => move(-1), '/': () => $('.goto input')?.focus(), '?': () => $('#keys').showModal(),
    x: () => document.activeElement.closest('tr')?.querySelector('[type=checkbox]')?.click(),
    a: () => ($('form:focus-within:has(tbody :checked) .chosen') ?? $('form:has(tbody :checked) .chosen'))?.focus(),
    t: () => { sessionStorage.exact = sessionStorage.exact ? '' : 'yes'; refresh(); },
  };
  on('keydown', (e) => {
    if ((e.ctrlKey || e.metaKey) && e.key === 'Enter' && e.target.name === 'sql') return e.target.form.requestSubmit();
    if (e.ctrlKey || e.metaKey || e.altKey || e.target.matches('input:not([type=checkbox]), select, textarea') || $('dialog[open]')) return;
    const isJump = previous === 'g';
    previous = e.key;
    if (isJump) $(`.bar [data-key="${CSS.escape(e.key)}"]`)?.click();
    else if (keys[e.key]) { e.preventDefault(); keys[e.key](); }
  });
})();
