// The console works without this file. It adds live parts, running times, keys, and questions
// in a dialog.
import { $, $$, on, parse, say, serverTime } from './dom.js';
import { follow } from './live.js';

(() => {
  // A reload of a page that has answered a form must not submit the form again.
  const canonical = $('link[rel=canonical]');
  if (canonical) history.replaceState(null, '', canonical.href);

  // Times follow the clock of the server.
  /** @type {[number, string][]} */
  const units = [[86400, 'd'], [3600, 'h'], [60, 'min'], [1, 's']];
  const duration = (seconds) => {
    const [[size, name] = units[3], next] = units.filter(([unit]) => unit <= seconds);
    const rest = next && Math.floor(seconds % size / next[0]);
    return `${Math.floor(seconds / size)} ${name}${rest ? ` ${rest} ${next[1]}` : ''}`;
  };
  const timeText = (time) => {
    const past = Math.round((serverTime(Date.now()) - Date.parse(time.dateTime)) / 1000);
    if (sessionStorage.exact) return time.dateTime.slice(Math.abs(past) < 43200 ? 11 : 0, 19).replace('T', ' ');
    if (time.dataset.is === 'age') return duration(Math.max(past, 0));
    return past < 0 ? `in ${duration(-past)}` : past < 2 ? 'just now' : `${duration(past)} ago`;
  };

  const refresh = () => {
    for (const time of $$('time:not([data-is=clock])')) say(time, timeText(time));
    for (const count of $$('[data-count]')) say(count, `${$$('tbody :checked', count.closest('form')).length}`);
    for (const all of $$('[data-all]')) all.checked = !$('tbody [type=checkbox]:not(:checked)', all.form);
    for (const copy of $$('[data-copy]')) copy.hidden = !navigator.clipboard;
  };

  // After Back, the ticks return to their rows. The browser would restore them by position, which their forms forbid.
  const ticks = () => $$('tbody [name=target]');
  for (const box of ticks()) box.checked = history.state?.ticked?.includes(box.value) ?? false;
  const rememberTicks = () => history.replaceState({ ticked: ticks().filter((box) => box.checked).map((box) => box.value) }, '');
  const forgetTicks = () => {
    for (const box of $$(':is(table, .chosen) :checked')) box.checked = false;
    rememberTicks();
  };

  setInterval(() => document.hidden || refresh(), 500);
  refresh();
  follow(refresh);

  on('change', (e) => {
    if (e.target.matches('[data-all], [name=all]:checked')) for (const box of $$('tbody [type=checkbox]', e.target.form)) box.checked = e.target.checked;
    // Unticking a row spares it, which an action on all that match would not.
    if (e.target.matches(':is([data-all], [name=target]):not(:checked)')) for (const box of $$('[name=all]', e.target.form)) box.checked = false;
    if (e.target.closest('tr, .chosen')) rememberTicks();
    refresh();
  });
  on('click', async ({ target }) => {
    if (target.matches('[data-copy]')) await navigator.clipboard.writeText(target.dataset.copy).then(() => say(target, 'Copied'));
  });

  const unreachable = () => $('.sheet', $('#unreachable').content).cloneNode(true);

  // A question is a page of its own, which is shown here as a dialog.
  let lastAsked;
  on('submit', async (e) => {
    const button = e.submitter, dialog = $('#question');
    if (!button?.matches('[data-asks]')) return;
    e.preventDefault();
    lastAsked = e;
    const answer = await fetch(button.formAction, { method: 'POST', body: new URLSearchParams(/** @type {string[][]} */ ([...new FormData(e.target)])) }).catch(() => null);
    const html = await answer?.text().catch(() => '') ?? '';
    if (lastAsked !== e) return; // a late answer would replace the question that the user is reading

    // A refusal stands in the form that it is about, which still has what was typed.
    const page = parse(html), slot = $('.refusal', e.target), refusal = $('.refusal:not([hidden])', page);
    if (slot && refusal) {
      slot.replaceWith(refusal);
      return $('.error', refusal).focus();
    }
    if (slot) slot.hidden = true;
    dialog.replaceChildren($('main > .sheet', page) ?? unreachable()); // a proxy may have answered with its own page
    $('[data-close]', dialog)?.addEventListener('click', (click) => { click.preventDefault(); dialog.close(); });
    dialog.onclose = () => button.focus({ preventScroll: true });
    if (!dialog.open) dialog.showModal();
  });

  // A confirmation leaves the page, and the browser's error page would lose the question. So it waits for a sign of the server.
  const probeMs = 10_000;
  on('submit', async (e) => {
    const form = e.target;
    if (!form.matches('[action$="/do"]')) return;
    e.preventDefault();
    $('.unreachable', form)?.remove();
    const answer = await fetch($('link[rel=icon]').href, { method: 'HEAD', cache: 'no-store', signal: AbortSignal.timeout(probeMs) }).catch(() => null);
    if (!form.isConnected || form.closest('dialog:not([open])')) return; // the user has left it meanwhile
    if (answer?.ok) {
      forgetTicks(); // or Back would choose the same rows again
      return form.submit();
    }

    if (!$('.unreachable', form)) $('.acts', form).before($('.unreachable', unreachable()));
    $('.unreachable', form).focus();
  });

  // No key changes data.
  let previous;
  const move = (by) => {
    const rows = $$('a[data-row]');
    rows[Math.min(Math.max(rows.indexOf(document.activeElement) + by, 0), rows.length - 1)]?.focus();
  };
  const keys = {
    j: () => move(1), k: () => move(-1), '/': () => $('.goto input')?.focus(), '?': () => $('#keys').showModal(),
    x: () => /** @type {HTMLElement | null} */ (document.activeElement?.closest('tr')?.querySelector('[type=checkbox]'))?.click(),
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
