// An update keeps what the user is doing, and a page that gets none says so.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import { api, button, confirm, logIn, newPage, openLive, see, server, shoot, test, until } from './harness.js';

// order starts runs that wait for an answer.
async function order(...ids) {
  for (const id of ids) {
    await api(`workflows/order/${id}`, '{"article":"rope","cents":99000}');
    await until(async () => (await api(`workflows/order/${id}`)).promises?.length > 0);
  }
}
const box = (page, id) => page.getByLabel(`Choose ${id}`, { exact: true });
const ticked = (page) => page.locator('tbody :checked').evaluateAll((boxes) => boxes.map((b) => b.ariaLabel.replace('Choose ', '')));
const isFocused = (locator) => locator.evaluate((e) => e === document.activeElement);

// faultyProxy returns the address of the console behind a proxy, whose mode is 'pass', 'stall' or 'cut'.
async function faultyProxy() {
  const sockets = [], state = { mode: 'pass' };
  const proxy = net.createServer((socket) => {
    if (state.mode === 'cut') return socket.destroy();
    const upstream = net.connect(new URL(server).port, '127.0.0.1').on('error', () => {});
    socket.on('error', () => {}).pipe(upstream);
    upstream.on('data', (data) => state.mode === 'pass' && socket.write(data));
    sockets.push(socket, upstream);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const set = (mode) => {
    state.mode = mode;
    if (mode === 'cut') sockets.forEach((socket) => socket.destroy());
  };
  return { set, address: `http://127.0.0.1:${proxy.address().port}${new URL(server).pathname}/ui/` };
}

test('Shop', 'a part updates after a click in it, and keeps the focus and the selection', async () => {
  const page = await newPage({ permissions: ['clipboard-read', 'clipboard-write'] }), copy = page.locator('#state .copy');
  await api('entities/till/a/pay', '1');
  await openLive(page, 'entities/till/a');
  await copy.click();
  await page.locator('#changes td code', { hasText: 'pay' }).evaluate((e) => getSelection().selectAllChildren(e));

  await api('entities/till/a/pay', '10');
  await see(page, 'Cents: 11');
  assert.ok(await isFocused(copy));
  assert.deepEqual(await page.evaluate(() => [`${getSelection()}`, getSelection().anchorNode.closest('tr').sectionRowIndex]), ['pay', 1]);
  await copy.click();
  await see(page, 'Copied');
  assert.match(await page.evaluate(() => navigator.clipboard.readText()), /"Cents":11/);

  await button(page, 'Delete…').click();
  await page.locator('[name=typed]').fill('half');
  await api('entities/till/a/pay', '100');
  await see(page, 'Cents: 111');
  assert.equal(await page.locator('[name=typed]').inputValue(), 'half');
  await page.keyboard.press('Escape');
  await api('entities/till/a/pay', '1000');
  await see(page, 'Cents: 1111');
  assert.ok(await isFocused(button(page, 'Delete…')));
});

test('Shop', 'an update keeps typed text, open details and the scroll position', async () => {
  const page = await newPage({ viewport: { width: 1280, height: 400 } }), answer = page.getByLabel('Answer, as JSON');
  await order('a');
  await openLive(page, 'workflows/order/a');
  await answer.fill('tre');
  await page.keyboard.press('ArrowLeft');
  await api('workflows/order/a/pause', '');
  await see(page, 'Paused:');
  await page.keyboard.press('u');
  assert.equal(await answer.inputValue(), 'true');

  const write = (n) => api('entities/desk/a/write', `"letter ${n}"`), letters = page.locator('#state details').first();
  for (let n = 1; n <= 9; n++) await write(n);
  await openLive(page, 'entities/desk/a');
  await letters.locator('summary').first().click();
  await page.evaluate(() => scrollTo(0, 60));
  await write(10);
  await letters.getByText('letter 10').waitFor();
  assert.equal(await page.evaluate(() => scrollY), 60);
});

test('Shop', 'ticks stay with their runs during updates and after Back', async () => {
  const page = await newPage();
  await order('a', 'b', 'c', 'd');
  await openLive(page, 'workflows?is=awaiting');
  await box(page, 'c').check();
  await box(page, 'a').check();
  await api('workflows/order/d/terminate', '');
  await box(page, 'd').waitFor({ state: 'detached' });
  assert.deepEqual(await ticked(page), ['c', 'a']);
  assert.ok(await isFocused(box(page, 'a')));

  await page.getByRole('link', { name: 'b', exact: true }).press('Enter');
  await see(page, 'It waits for an answer');
  await order('e', 'f');
  await page.goBack();
  await see(page, /^Live$/);
  assert.deepEqual(await ticked(page), ['c', 'a']);

  await box(page, 'c').focus();
  await api('workflows/order/c/terminate', '');
  await box(page, 'c').waitFor({ state: 'detached' });
  await page.keyboard.press('x');
  assert.deepEqual(await ticked(page), ['a'], 'the focus has passed to another row');
});

test('Shop', 'Back does not tick the runs of a confirmed action again', async () => {
  const page = await newPage();
  await order('a', 'b');
  await openLive(page, 'workflows');
  await box(page, 'a').check();
  await button(page, 'Terminate…').click();
  await confirm(page);
  await see(page, 'Terminated order/a');
  await page.goBack();
  await see(page, /^Live$/);
  await box(page, 'a').waitFor();
  assert.deepEqual(await ticked(page), []);
});

test('Shop', 'a tick stays with its dead letter when newer ones arrive', async () => {
  const page = await newPage(), letter = (key) => page.getByLabel(`Choose the message to ${key}`, { exact: true });
  await api('entities/desk/a/write', '"hello"');
  await openLive(page, 'stuck');
  await page.locator('[data-all]').press('Space');
  await api('entities/desk/b/write', '"hello"');
  await letter('b').waitFor();
  assert.deepEqual(await ticked(page), ['the message to a']);
  assert.equal(await page.locator('[data-all]').isChecked(), false);
});

test('Forms', 'a page whose subject is deleted stops showing it', async () => {
  const page = await newPage({ refusals: true });
  await openLive(page, 'sinks/paid');
  await api('sinks/paid', undefined, 'DELETE');
  await page.getByRole('heading', { name: 'Not Found' }).waitFor();
});

for (const [device, options] of [['click', {}], ['tap', { hasTouch: true }]]) {
  test('Shop', `a ${device} does not hit the row that has just moved under it`, async () => {
    const page = await newPage(options);
    await order('a', 'b', 'c');
    await openLive(page, 'workflows?is=awaiting');
    await page.clock.setFixedTime(Date.now());
    const { x, y } = await box(page, 'b').boundingBox(), press = () => (options.hasTouch ? page.touchscreen.tap(x + 5, y + 5) : page.mouse.click(x + 5, y + 5));
    if (!options.hasTouch) await page.mouse.move(x + 5, y + 5);
    await api('workflows/order/c/terminate', '');
    await box(page, 'c').waitFor({ state: 'detached' });

    await press();
    await see(page, 'your click was ignored');
    assert.deepEqual(await ticked(page), []);
    await page.clock.setFixedTime(Date.now() + 1000);
    await press();
    await see(page, '1 chosen');
    assert.deepEqual(await ticked(page), ['a']);
  });
}

test('Shop', 'a page says when its stream is cut or silent, and catches up', async () => {
  const page = await newPage({ refusals: true }), proxy = await faultyProxy();
  await page.clock.install();
  await openLive(page, `${proxy.address}entities/till/a`);
  proxy.set('stall');
  await api('entities/till/a/pay', '1');
  await until(async () => {
    await page.clock.fastForward(16_000); // a report may have been on its way
    return page.getByText('The server has sent nothing').isVisible();
  });
  await see(page, /^Not live since/);
  await shoot(page, 'silent');

  proxy.set('cut');
  await see(page, 'The server cannot be reached');
  proxy.set('pass');
  await see(page, 'Cents: 1');
  await see(page, /^Live$/);
  assert.ok(await page.locator('#offline').isHidden());
});

// scrolledList opens a list of runs through a proxy, and scrolls to its end.
async function scrolledList(width) {
  const page = await newPage({ refusals: true, viewport: { width, height: 500 } }), proxy = await faultyProxy();
  await order(...'abcdefghij');
  await openLive(page, `${proxy.address}workflows`);
  await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
  assert.ok(await page.evaluate(() => scrollY > 150));
  return { page, proxy };
}
const isOnTop = (locator) => locator.evaluate((e) => {
  const { x, y, width, height } = e.getBoundingClientRect();
  return e.contains(document.elementFromPoint(x + width / 2, y + height / 2));
});

for (const width of [390, 1280]) {
  test('Shop', `a scrolled page shows that it is not live, at ${width} pixels`, async () => {
    const { page, proxy } = await scrolledList(width);
    proxy.set('cut');
    await see(page, /^Not live since/);
    assert.ok(await isOnTop(page.locator('#live span')));
    await shoot(page, `scrolled-${width}`);
  });
}

test('Shop', 'a question outlasts an outage, with its reason and its identity', async () => {
  const { page, proxy } = await scrolledList(390), warning = page.locator('#question').getByText('The server cannot be reached');
  await box(page, 'a').check();
  proxy.set('cut');
  await see(page, /^Not live since/);
  await button(page, 'Terminate…').press('Enter');
  await warning.waitFor();
  assert.ok(await isOnTop(warning));
  await button(page, 'Close').click();

  proxy.set('pass');
  await button(page, 'Terminate…').press('Enter');
  await page.locator('#question [name=reason]').fill('it is a duplicate');
  const fields = () => page.locator('#question form').evaluate((form) => [...new FormData(form)]), before = await fields();
  proxy.set('cut');
  await page.locator('#question button.main').click();
  await warning.waitFor();
  assert.ok(await isOnTop(warning));
  assert.deepEqual(await fields(), before);
  await shoot(page, 'unreachable');

  proxy.set('pass');
  await confirm(page);
  await see(page, 'Terminated order/a');
  await page.goto('workflows/order/a');
  await see(page, 'it is a duplicate');
});

test('Shop', 'a page is not live while it is put away, or refused a stream', async () => {
  const page = await newPage({ refusals: true }), fire = (type) => page.evaluate((name) => dispatchEvent(new PageTransitionEvent(name, { persisted: true })), type);
  await openLive(page, 'entities/till/a');
  assert.match(await page.evaluate(() => {
    dispatchEvent(new PageTransitionEvent('pagehide', { persisted: true }));
    return document.getElementById('live').textContent;
  }), /^Not live since/);
  await api('entities/till/a/pay', '1');
  await fire('pageshow');
  await see(page, 'Cents: 1');

  await page.goto('entities/till');
  await see(page, /^As of \d\d:\d\d:\d\d UTC$/);
  const streams = [];
  await until(async () => !(streams[streams.length] = await fetch(`${server}/ui/events?page=/ui/queues`)).ok);
  await page.goto('entities/till/a');
  await see(page, 'too many pages are live');
  await see(page, /^Not live since/);
});

test('Shop', 'a second Read has the new result', async () => {
  await api('entities/till/a/pay', '1');
  for (const [javaScriptEnabled, cents] of [[true, 2], [false, 3]]) {
    const page = await newPage({ javaScriptEnabled });
    await page.goto('entities/till/a');
    await page.locator('summary code:text-is("count")').click();
    await button(page, 'Read count').click();
    await page.locator('#called').getByText(`Cents: ${cents - 1}`).waitFor();
    await api('entities/till/a/pay', '1');
    await button(page, 'Read count').click();
    await page.locator('#called').getByText(`Cents: ${cents}`).waitFor();
  }
});

test('Guarded', 'a logout ends the pages of all windows', async () => {
  const page = await newPage({ refusals: true }), live = await page.context().newPage(), still = await page.context().newPage();
  await logIn(page);
  await openLive(live, 'waiting');
  await still.goto('entities/till');
  await button(page, 'Log out').click();
  for (const other of [live, still]) await other.locator('[name=token]').waitFor();

  await logIn(page);
  await page.clock.install();
  await openLive(page, 'waiting');
  await page.context().clearCookies();
  await page.clock.fastForward(61_000);
  await page.locator('[name=token]').waitFor();
});
