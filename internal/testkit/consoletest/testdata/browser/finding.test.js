// A person finds a row: by time, by paging, and with SQL.
import assert from 'node:assert/strict';
import { api, button, cue, freeze, newPage, see, server, shoot, test } from './harness.js';
import { publish, repeat } from './helpers.js';

const rows = (page) => page.locator('a[data-row]').allTextContents();
const cells = (page, section) => page.locator('section', { hasText: section }).locator('tbody td:last-child code').allTextContents();
const padded = (n) => String(n).padStart(3, '0');

async function turn(page, label) {
  const from = page.url();
  await page.getByRole('link', { name: label }).click();
  await page.waitForURL((url) => url.href !== from);
}

// walk goes through three pages and back, and returns their rows.
async function walk(page, address, read) {
  await page.goto(address);
  assert.equal(await page.getByText('Previous page').count(), 0);
  const pages = [await read(page)];
  while (pages.length < 3) {
    await turn(page, 'Next page');
    pages.push(await read(page));
  }
  assert.equal(await page.getByText('Next page').count(), 0);
  for (const want of [pages[1], pages[0]]) {
    await turn(page, 'Previous page');
    assert.deepEqual(await read(page), want, address);
  }
  assert.equal(await page.getByText('Previous page').count(), 0);
  return pages.flat();
}

test('Shop', 'runs are filtered by a range with both ends', async () => {
  for (const id of ['early', 'middle', 'late']) await api(`workflows/march/${id}?wait=1m`, '0');
  const began = Object.fromEntries((await api('workflows')).workflows.map((run) => [run.id, run.started_at]));
  const page = await newPage();
  await page.goto('workflows');
  await page.getByLabel('Started since').fill(began.middle);
  await page.getByLabel('until').fill(began.middle); // the range includes its ends
  await button(page, 'Filter').click();
  await page.waitForURL(/until=2/);
  await see(page, /^Live$/);
  assert.deepEqual(await rows(page), ['middle']);
  assert.doesNotMatch(await page.locator('#choices').innerText(), /new/);
  await shoot(page, 'range');
});

test('Shop', 'an end of the range in the address shows, and can be cleared', async () => {
  await api('workflows/march/m?wait=1m', '0');
  const page = await newPage();
  await page.goto('workflows?until=2020-01-31');
  await see(page, 'No workflow matches');
  assert.equal(await page.getByLabel('until').inputValue(), '2020-01-31');
  await page.getByLabel('until').fill('');
  await button(page, 'Filter').click();
  await see(page, '1 of 1.');
});

test('Ledgers', 'a schedule shows seconds where its rule has them', async () => {
  await cue('schedule');
  const page = await newPage();
  await page.goto('schedules');
  const row = (id) => page.locator('tr', { hasText: `march/${id}` }).innerText();
  assert.match(await row('odd'), /every 1 h 30 s.* \d\d:\d\d:\d\d Z/s);
  assert.match(await row('even'), / 03:00 Z/);
});

test('Shop', 'a topic and a feed begin with the newest, and lead back', async () => {
  const texts = Array.from({ length: 120 }, (_, n) => `text-${n}`);
  for (const text of texts) await Promise.all([publish('bills', 'ada', text), api('feeds/notices/ada', JSON.stringify(text))]);
  const page = await newPage();
  assert.deepEqual(await walk(page, 'topics/bills', () => cells(page, 'Events')), texts.toReversed());
  assert.deepEqual(await walk(page, 'feeds/notices/ada', () => cells(page, 'Entries')), texts.toReversed());
});

test('Ledgers', 'each list leads back page by page', async () => {
  await repeat(110, (n) => Promise.all([
    api(`workflows/document/d${n}`, '1'), api(`entities/ledger/ada-${n}/annotate`, '"a"'), api(`feeds/notices/k${n}`, '"a"'), publish(`t${n}`, 'ada', 'a'),
  ]));
  const page = await newPage();
  await freeze(page);
  for (const address of ['workflows', 'entities/ledger', 'feeds', 'topics', 'waiting', 'views/notes-of?group=ada']) {
    const found = await walk(page, address, () => page.locator('tbody tr > td:not(.tick) > a.id[href*="/ui/"]:not([href$="/pools"])').evaluateAll((links) => links.map((a) => a.href)));
    assert.equal(new Set(found).size, 110, address);
  }
});

test('Ledgers', 'a view lists its groups', async () => {
  await repeat(105, (n) => api(`entities/ledger/g${padded(n)}-1/annotate`, '"a"'));
  await repeat(70, (n) => api(`entities/ledger/g007-x${n}/annotate`, '"a"'));
  const page = await newPage();
  assert.deepEqual(await walk(page, 'views/notes-of', rows), Array.from({ length: 105 }, (_, n) => `g${padded(n)}`));
  await shoot(page, 'groups');
  await page.getByRole('link', { name: 'g007' }).click();
  await see(page, '71 rows');
});

const sql = (text, suffix = '') => `query${suffix}?sql=${encodeURIComponent(text)}`;

test('Troubled', 'each link in the result of a query leads to its page', async () => {
  const page = await newPage();
  for (const [text, hasLinks] of [
    ['SELECT name, id FROM steps', false], ['SELECT * FROM schedules', false], ['SELECT * FROM steps LIMIT 5', true], ['SELECT name, id FROM workflows', true],
    ['SELECT s.name, w.id FROM steps s JOIN workflows w ON w.id = s.id', false], ['SELECT kind, key FROM entities', true], ['SELECT * FROM timers', true],
  ]) {
    await page.goto(sql(text));
    assert.ok(await page.locator('tbody tr').count() > 0, text);
    const links = await page.locator('tbody a[data-row]').evaluateAll((all) => all.map((a) => a.href));
    assert.equal(links.length > 0, hasLinks, text);
    for (const link of links) assert.equal((await fetch(link)).status, 200, `${text}: ${link}`);
  }
});

test('Shop', 'a CSV file is offered only if it can be made', async () => {
  const page = await newPage(), numbers = (count) => sql(`WITH RECURSIVE n(i) AS (VALUES(1) UNION ALL SELECT i+1 FROM n WHERE i < ${count}) SELECT i FROM n`);
  await page.goto(numbers(10_001));
  await see(page, 'Too many for a CSV file');
  assert.equal(await page.getByText('Download CSV').count(), 0);
  await page.goto(numbers(10_000));
  const file = await fetch(await page.getByText('Download CSV').evaluate((a) => a.href));
  assert.equal((await file.text()).trim().split('\n').length, 10_001);
});

test('Shop', 'a lone null is a row of a CSV file, and a text is no formula', async () => {
  const page = await newPage();
  await page.goto(sql("SELECT NULL AS a UNION ALL SELECT '=1+1' UNION ALL SELECT ''"));
  const file = await fetch(await page.getByText('Download CSV').evaluate((a) => a.href));
  assert.equal(await file.text(), `a\n""\n'=1+1\n""\n`);
});

test('Shop', 'a wrong query is explained, and its JSON has the status of an error', async () => {
  const page = await newPage();
  await page.goto(sql('SELEC 1'));
  assert.match(await page.getByRole('alert').innerText(), /^(?!.*read-only).*syntax error: want SELECT, not SELEC/);
  await page.goto(sql('DELETE FROM workflows'));
  await see(page, 'queries are read-only');
  const answer = await fetch(`${server}/ui/${sql('SELECT nothing FROM nowhere', '.json')}`);
  assert.equal(answer.status, 400);
  assert.match((await answer.json()).error.message, /nowhere|nothing/i);
});

test('Tour', 'the tour has a signal, an attribute, a queue, a pool and a view', async () => {
  const page = await newPage();
  await page.goto('pools');
  await see(page, 'watchmakers');
  await see(page, /0 running in \d+ slots/);
  await page.goto('views');
  await page.getByRole('link', { name: 'repairs-of' }).click();
  await page.getByRole('link', { name: 'ada' }).click();
  await see(page, 'it runs late');
  await page.goto('queues/bench');
  await see(page, '2 tickets wait');
  await page.locator('#permits').getByRole('link', { name: /^repair\// }).click();
  await see(page, 'waits for the signal collect');
  await page.getByTitle('All runs with this value').waitFor();
  await page.locator('summary code:text-is("collect")').click();
  await button(page, 'Send collect…').click();
  await page.locator('#question button.main').click();
  await see(page, 'It completed');
  await page.goto('./');
  await see(page, '1 workflow has failed');
  await shoot(page, 'tour');
});
