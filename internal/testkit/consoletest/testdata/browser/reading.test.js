// A person reads all of a value, on a laptop and on a phone, in words that the manual has.
import assert from 'node:assert/strict';
import { api, button, confirm, cue, freeze, newPage, see, shoot, test, until } from './harness.js';
import { publish, repeat } from './helpers.js';

const laptop = { width: 1280, height: 800 }, phone = { width: 390, height: 800 };
const subscribe = (handler) => api('topics/bills/subscriptions/s', JSON.stringify({ kind: 'ledger', handler }), 'PUT');
const allAsJSON = async (link) => (await fetch(await link.evaluate((a) => a.href))).json();

test('Ledgers', 'a long value unfolds to its end, as text', async () => {
  const text = `${'Dear customer, '.repeat(200)}<b>the end</b>`, page = await newPage({ javaScriptEnabled: false, viewport: phone });
  await subscribe('audit');
  await Promise.all([publish('bills', 'eve', text), api('feeds/notices/ada', JSON.stringify(text)), api('entities/ledger/ada/annotate', JSON.stringify(text))]);
  await until(async () => (await api('dead-letters')).dead_letters.length === 1);

  for (const address of ['feeds/notices/ada', 'topics/bills', 'views/notes-of?group=ada', 'entities/ledger/ada', 'stuck', `query?sql=SELECT state->>'Note' FROM entities`]) {
    await page.goto(address);
    assert.doesNotMatch(await page.locator('main').innerText(), /the end/, address);
    assert.ok(await page.locator('.long').count() > 0, address);
    for (const long of await page.locator('.long').all()) {
      await long.locator('summary').click();
      assert.ok((await long.innerText()).includes(text), address);
    }
  }
  await page.goto('topics/bills');
  await shoot(page, 'long');
});

test('Ledgers', 'a value that is too large for a page is whole in its JSON', async () => {
  const text = `${'x'.repeat(200_000)} the end`, page = await newPage();
  await subscribe('audit');
  await publish('bills', 'eve', text);
  await until(async () => (await api('dead-letters')).dead_letters.length === 1);

  await page.goto('topics/bills?subject=eve');
  await page.locator('.long summary').click();
  assert.equal((await allAsJSON(page.locator('.long a'))).page.events[0].data, text);
  await page.goto('stuck');
  assert.equal((await allAsJSON(page.getByRole('link', { name: 'All as JSON' })))[0].dead_letters[0].input, text);
});

test('Ledgers', 'a map of over 1 MiB has its true count, and is whole in the JSON', async () => {
  await api('entities/ledger/big/book', '{"Count":1000,"Bytes":1000}');
  await api('entities/ledger/big/book', '{"From":1000,"Count":301,"Bytes":1000}');
  const page = await newPage();
  await page.goto('entities/ledger/big');
  await page.locator('#state summary', { hasText: /Lines: 1\s301 entries/ }).click();
  await see(page, /and 1\s202 more/);
  assert.doesNotMatch(await page.content(), /omitted-|data-copy/);

  for (const link of await page.locator('#state').getByRole('link', { name: 'All as JSON' }).all()) {
    const { state } = await allAsJSON(link);
    assert.deepEqual(Object.values(state.Lines), Array(1301).fill('x'.repeat(1000)));
  }
});

test('Ledgers', 'the last entries of a small map unfold', async () => {
  await api('entities/ledger/small/book', '{"Count":150,"Bytes":1}');
  const page = await newPage(), state = page.locator('#state');
  await page.goto('entities/ledger/small');
  await state.getByText('150 entries').click();
  await state.getByText('and 50 more').click();
  assert.match(await state.innerText(), /line-0100: "x".*line-0149: "x"/s);
});

// flawsOf names the controls and tables that are cut off, and the short words that break in a table.
const flawsOf = (page) => page.evaluate(() => {
  const flaws = [];
  for (const control of document.querySelectorAll('main :is(button, .choices a)')) {
    const edge = Math.min(innerWidth, control.closest('.sheet')?.getBoundingClientRect().right ?? Infinity);
    if (control.getBoundingClientRect().right > edge) flaws.push(`cut off: ${control.textContent}`);
  }
  for (const sheet of document.querySelectorAll('.sheet')) {
    if (sheet.scrollWidth > sheet.clientWidth + 1) flaws.push(`too wide: ${sheet.textContent.slice(0, 40)}`);
  }
  for (const cell of document.querySelectorAll('td')) {
    const texts = document.createTreeWalker(cell, NodeFilter.SHOW_TEXT), range = document.createRange();
    while (texts.nextNode()) {
      for (const { 0: word, index } of texts.currentNode.data.matchAll(/(?<!\S)[\w/]{2,16}(?!\S)/g)) {
        range.setStart(texts.currentNode, index);
        range.setEnd(texts.currentNode, index + word.length);
        if (new Set([...range.getClientRects()].map((box) => Math.round(box.top))).size > 1) flaws.push(`broken: ${word}`);
      }
    }
  }
  return flaws;
});

test('Everything', 'no button is cut off, and no word breaks in a column', async () => {
  const page = await newPage(), flaws = [];
  await publish('bills', 'customer-17', 'Dear customer, '.repeat(40));
  await freeze(page);
  for (const address of ['./', 'waiting', 'workflows?is=completed', 'workflows', 'stuck', 'schedules', 'entities/desk', 'entities/desk/front', 'topics', 'topics/bills', 'feeds',
    'queues', 'queues/carrier', 'pools', 'sources', 'views', 'views/parcels', 'views/rooms-of?group=ada']) {
    await page.goto(address);
    for (const viewport of [laptop, phone]) {
      await page.setViewportSize(viewport);
      flaws.push(...(await flawsOf(page)).map((flaw) => `${address} at ${viewport.width} px: ${flaw}`));
    }
    await shoot(page, `layout-${address.replace(/\W/g, '_')}`);
  }
  assert.deepEqual(flaws, []);
});

test('Troubled', 'a phone shows the selected tab, and the error of a failed run', async () => {
  const page = await newPage({ viewport: phone });
  await page.goto('workflows?is=failed');
  const tab = await page.locator('.choices [aria-current]').boundingBox();
  assert.ok(tab.x >= 0 && tab.x + tab.width <= phone.width, JSON.stringify(tab));
  assert.match(await page.locator('tbody').innerText(), /no_paper: the printer has no paper/);
});

test('Shop', 'the actions are one key from a chosen row, and never cover the focus', async () => {
  await repeat(50, (n) => api(`workflows/march/m${n}?wait=1m`, '0'));
  for (const viewport of [laptop, phone]) {
    const page = await newPage({ viewport }), keys = async (...list) => { for (const key of list) await page.keyboard.press(key); };
    const isInBar = () => page.evaluate(() => document.activeElement.matches('.chosen :is(button, input)'));
    const isCovered = () => page.evaluate(() => document.activeElement.getBoundingClientRect().bottom > document.querySelector('.chosen').getBoundingClientRect().top);
    await page.goto('workflows');
    await keys('j', 'x');
    for (let row = 1; row < 30; row++) {
      await keys('j');
      assert.ok(!await isCovered(), `row ${row} at ${viewport.width} px`);
    }
    await keys('a', 'Tab');
    assert.ok(await isInBar(), 'after the key a');

    await page.locator('tbody :checked').focus();
    await keys('Tab');
    await shoot(page, 'to-actions');
    await keys('Enter', 'Tab');
    assert.ok(await isInBar(), 'after the link');
    assert.equal(await page.locator('tbody :checked').count(), 1);
  }
});

test('Shop', 'the keys for Topics leave the times as they are', async () => {
  await api('workflows/march/m?wait=1m', '0');
  const page = await newPage();
  await page.goto('./');
  for (const [key, address] of [['t', '**/topics'], ['w', '**/workflows']]) {
    await page.keyboard.type(`g${key}`);
    await page.waitForURL(address);
  }
  assert.match(await page.locator('tbody time').innerText(), /^\d+ (s|min)/);
  await page.keyboard.press('t');
  await see(page, /^\d\d:\d\d:\d\d$/);
});

test('Ledgers', 'a limit of 0 is called unlimited', async () => {
  await api('queues/imports', '{"concurrency":0}', 'PATCH');
  const page = await newPage();
  await page.goto('queues/imports');
  await see(page, 'unlimited concurrency');
});

test('Ledgers', 'topics and feeds have the names that their users gave them', async () => {
  await subscribe('audit');
  await Promise.all([publish('bills', 'eve', 'a'), api('feeds/notices/ada', '"a"')]);
  await until(async () => (await api('dead-letters')).dead_letters.length === 1);
  const page = await newPage(), internal = /kar-topic|feed-notices|\\/;
  for (const address of ['./', 'entities', 'waiting', 'schedules', 'entities/feed-notices/ada', 'goto?q=ada', 'goto?q=ad', 'stuck']) {
    await page.goto(address);
    assert.doesNotMatch(await page.title() + await page.locator('main').innerText(), internal, address);
  }
  await see(page, 'topic/bills');

  await page.goto('feeds/notices/ada');
  await button(page, 'Erase…').click();
  await page.locator('[name=typed]').fill('ada');
  assert.doesNotMatch(await page.locator('#question').innerText(), internal);
  await confirm(page);
  await page.locator('#outcome').waitFor();
  assert.doesNotMatch(await page.locator('main').innerText(), internal);
});

test('Shop', 'a handler without an input asks for none', async () => {
  const page = await newPage();
  await page.goto('entities/till/front?handler=count');
  assert.equal(await page.locator('#called :is(textarea, input:not([type=hidden]))').count(), 0);
  await see(page, 'Payments: 0');
  await page.goto('workflows/new?name=report');
  assert.equal(await page.locator('main textarea').count(), 0);
});

test('Ledgers', 'the holder of a slot leads to its run', async () => {
  await cue('start a renderer');
  await repeat(4, (n) => api(`workflows/document/d${n}`, '-1'));
  const page = await newPage();
  await page.goto('pools');
  await page.getByRole('link', { name: /^document\/d\d$/ }).first().click();
  await page.waitForURL(/workflows\/document\/d\d$/);
});

test('Ledgers', 'an empty map that becomes null is no change', async () => {
  for (const made of ['true', 'false']) await api('entities/ledger/l/mark', made);
  await api('entities/ledger/l/book', '{"Count":1}');
  const page = await newPage();
  await page.goto('entities/ledger/l');
  const changes = await page.locator('#changes').innerText();
  assert.match(changes, /Note "true" "false"/);
  assert.doesNotMatch(changes, /\{\} null|null \{\}/);
});
