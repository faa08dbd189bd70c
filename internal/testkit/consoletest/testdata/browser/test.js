// Uses the console in Chromium. TestInABrowser starts the server, below a path of a proxy.
// With SCREENSHOTS=DIRECTORY, the script saves a picture of each page.
import assert from 'node:assert/strict';
import net from 'node:net';
import { once } from 'node:events';
import axe from 'axe-core';
import { chromium } from 'playwright-core';

const [server, executablePath, part] = process.argv.slice(2);
const browser = await chromium.launch({ executablePath, chromiumSandbox: process.getuid() !== 0, args: ['--disable-gpu'] });
const problems = [];
const api = async (path, body) => (await fetch(`${server}/v1/${path}`, { method: body ? 'POST' : 'GET', body, headers: { 'Content-Type': 'application/json' } })).json();

async function newPage(options) {
  const page = await browser.newPage({ baseURL: `${server}/ui/`, ...options });
  page.setDefaultTimeout(60_000);
  page.on('console', (message) => message.type() === 'error' && problems.push(`${page.url()}: ${message.text()}`));
  page.on('pageerror', (error) => problems.push(`${page.url()}: ${error}`));
  page.on('dialog', () => assert.fail('a script from the data has run'));
  return page;
}
const see = (page, text) => page.getByText(text).filter({ visible: true }).first().waitFor();
const button = (page, name) => page.getByRole('button', { name }).first();

// inspect checks the width, the contrast and the other rules of accessibility.
async function inspect(page, name) {
  await page.evaluate(axe.source);
  for (const [width, colorScheme] of [[390, 'light'], [390, 'dark'], [1440, 'dark'], [1440, 'light']]) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    const found = await page.evaluate(async () => {
      const { violations } = await axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'], resultTypes: ['violations'], preload: false });
      const wide = [document.documentElement, ...document.querySelectorAll('.sheet:not(.scroll)')].filter((e) => e.scrollWidth > e.clientWidth + 1);
      const all = (selector) => [...document.querySelectorAll(selector)];
      const cut = all('.bar nav a, .steps li > :first-child').filter((e) => e.scrollWidth > e.clientWidth + 1 || e.getBoundingClientRect().right > innerWidth);
      const wrapped = all('.bar nav ul').filter((e) => e.offsetHeight > e.firstElementChild.offsetHeight * (innerWidth < 768 ? 2.1 : 1));
      const high = all('[aria-label=Result] tr').filter((e) => e.offsetHeight > 110);
      const flat = all('.steps li .lines').filter((e) => e.clientHeight < 10);
      const named = (problem, elements) => elements.map((e) => `${problem}: ${e.outerHTML.slice(0, 90)}`);
      return [...violations.map((v) => `${v.id}: ${v.nodes[0].html.slice(0, 150)}`), 
        ...named('too wide', wide), ...named('cut', cut), ...named('wrapped', wrapped), ...named('too high', high), ...named('flat', flat)];
    });
    problems.push(...found.map((text) => `${name}, ${width} px, ${colorScheme}: ${text}`));
    if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name.replace(/\W/g, '_')}-${width}-${colorScheme}.png`, caret: 'initial' });
  }
}

async function screens() {
  const page = await newPage(), long = 'k'.repeat(1024);
  await page.addInitScript(() => { window.EventSource = class extends EventTarget { close() {} }; }); // parts stay while they are checked
  for (const address of ['./', 'workflows', 'workflows/new?name=order', ...[1, 2, 3, 4].map((n) => `workflows/order/o-${n}`), `workflows/visit/${long}`, 'workflows/errand/long',
    'entities/desk', 'entities/till/front?handler=count', 'entities/desk/front', `entities/desk/${long}`, 'stuck', 'schedules',
    'queues', 'queues/carrier', `queues/carrier?key=${long}`, 'pools', 'topics', 'feeds', `feeds/notices/${long}`, 'sources', 'sources/pays', 'workflows/shipment/h2', 'workflows/import/i2',
    'views', 'views/parcels', `views/rooms-of?group=${encodeURIComponent('<script>alert("x")</script>/?#%.json')}`, 'workflows/parcel/p1',
    'query?sql=SELECT * FROM workflows', 'goto?q=o-']) {
    assert.equal((await page.goto(address)).status(), 200, address);
    await inspect(page, address.slice(0, 24));
  }
  await page.goto('schedules');
  await page.getByRole('link', { name: 'visit/', exact: true }).click();
  await see(page, 'Show all workflows');
  await see(page, 'in Asia/Kolkata');
  await see(page, /29 Feb \d+ 09:00 \+05:30/);
  await page.goto('workflows/order/o-3');
  await button(page, 'Cancel…').click();
  await see(page, 'Cancel order/o-3?');
  await inspect(page, 'question');
  await page.close();
}

async function panic() {
  const page = await newPage();
  await page.addInitScript(() => { window.EventSource = class extends EventTarget { close() {} }; });
  await page.goto('workflows/payout/p');
  for (const text of [/nil pointer dereference, at .*panic_test\.go:\d+/, 'not yet processed the outcome of step 1', 'the bank is closed', 'msg=dialling', 'request-7']) {
    await see(page, text);
  }
  await inspect(page, 'panic');
  await page.close();
}

async function wide() {
  const page = await newPage();
  await page.goto('./');
  await page.getByRole('link', { name: 'Look into it' }).click();
  await see(page, 'activity, step 314');
  await see(page, 'the table is locked');
  await page.goto('workflows/snapshot/s?step=311');
  const position = await page.locator('#heartbeat .json').textContent();
  await page.locator('#heartbeat .json').filter({ hasNotText: new RegExp(`^${position}$`) }).waitFor(); // without a reload
  await page.addInitScript(() => { window.EventSource = class extends EventTarget { close() {} }; });
  await page.goto('workflows/snapshot/s');
  await page.getByRole('link', { name: 'Step 312', exact: true }).click();
  await see(page, 'activity, step 312');
  assert.match(await page.locator('#heartbeat').textContent(), /1200.*<script>alert.*Changed/s);
  await inspect(page, 'wide');
  await page.close();
}

// remote looks at the pages of a caller, during an outage of the other application and after it.
async function remote() {
  const page = await newPage();
  await page.addInitScript(() => { window.EventSource = class extends EventTarget { close() {} }; });
  const look = async (name, pages) => {
    for (const [address, text] of pages) {
      await page.goto(address);
      await see(page, text);
      await inspect(page, `${name} ${address}`);
    }
  };
  await look('outage', [
    ['./', 'to application partner get no answer'],
    ['stuck', 'messages for application partner'],
    ['waiting?kind=remote.partner', 'purse/call'],
    ['workflows/purchase/call', 'which has not answered'],
    ['workflows/purchase/child', 'Copy here'],
  ]);

  await fetch(`${process.env.PARTNER}/mend`);
  while ((await api('overview')).troubles.some((trouble) => trouble.type === 'remote')) await page.waitForTimeout(200);
  await look('healthy', [
    ['./', '1 message was given up'],
    ['workflows/purchase/call', 'It completed'],
    ['workflows/purchase/child', 'in application partner'],
    ['workflows/remote.partner.crate/child', 'the copy of a child'],
  ]);
  await page.close();
}

async function keyboard() {
  const page = await newPage(), keys = async (...list) => { for (const key of list) await page.keyboard.press(key); };
  const focused = () => page.evaluate(() => document.activeElement.textContent);
  await page.goto('./');
  await keys('?');
  await see(page, 'next and previous row');
  await keys('Escape', 'g', 'q');
  await page.waitForURL('**/query');
  await page.getByLabel('SQL').press('Control+Enter');
  await page.waitForURL(/sql=/);
  await keys('/', 'o', '-', '4', 'Enter');
  await page.waitForURL('**/order/o-4');
  await page.goto('workflows?find=o-4');
  await see(page, /^Live$/);
  await keys('j', 'x', 'Tab', 'Tab', 'Tab', 'Enter');
  await see(page, 'Pause order/o-4?');
  await keys('Escape');
  assert.equal(await focused(), 'Pause…');
  await keys('Enter');
  await see(page, 'Pause order/o-4?');
  await keys('Enter');
  await see(page, 'Paused order/o-4');
  await page.close();
}

async function numbers() {
  const page = await newPage(), field = page.locator('[name="in.input"]:visible');
  await page.goto('entities/till/numbers');
  await page.locator('summary code:text-is("pay")').click();
  for (const text of ['', 'five', '1.5']) {
    await field.fill(text);
    await button(page, 'Call pay…').click();
    assert.ok(await field.evaluate((e) => e === document.activeElement && e.validationMessage !== ''), `"${text}" has no message at its field`);
  }
  await field.fill('-5');
  await button(page, 'Call pay…').click();
  await see(page, 'Call pay of till/numbers?');
  await page.close();
}

async function override() {
  const page = await newPage(), confirm = page.locator('#question button.main'), box = page.getByLabel('Restart even if');
  await page.goto('workflows/errand/undo');
  await button(page, 'Force it from here…').click();
  await confirm.click();
  assert.ok(await box.evaluate((e) => e === document.activeElement), 'the question does not insist on the override');
  await inspect(page, 'override');
  await box.check();
  await page.getByLabel('Why?').fill('The customer has paid again.');
  await confirm.click();
  await see(page, 'It failed');
  await page.addInitScript(() => { window.EventSource = class extends EventTarget { close() {} }; });
  await page.reload();
  await inspect(page, 'restarted');
  await page.getByRole('link', { name: '1st run' }).click();
  await see(page, 'This is the 1st run');
  await page.close();
}

async function withoutScript() {
  const page = await newPage({ javaScriptEnabled: false });
  await page.goto('views/rooms-of');
  await page.getByLabel('Group').fill('ada');
  await button(page, 'Find').click();
  await see(page, 'room/r2');
  await page.goto('workflows');
  await page.getByLabel('In id, input or error').fill('script');
  await button(page, 'Filter').click();
  await page.waitForURL(/find=script/);
  await page.locator('[data-row][href*="/visit/"]', { hasText: '<script>' }).click();
  await button(page, 'Cancel…').click();
  await button(page, 'Cancel visit/').click();
  await see(page, 'to stop.');
  await api(`${new URL(page.url()).pathname.split('/ui/')[1]}?wait=1m`);
  await page.reload();
  await see(page, 'It was cancelled');
  await page.close();
}

// live cuts the connection at a proxy.
async function live() {
  let sockets = [], cut = false;
  const proxy = net.createServer((socket) => {
    if (cut) return socket.destroy();
    const upstream = net.connect(new URL(server).port, '127.0.0.1').on('error', () => {});
    socket.on('error', () => {}).pipe(upstream).pipe(socket);
    sockets.push(socket, upstream);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const page = (await newPage()).removeAllListeners('console');
  await api('entities/till/live/pay', '1');
  await page.goto(`http://127.0.0.1:${proxy.address().port}${new URL(server).pathname}/ui/entities/till/live`);
  await see(page, /^Live$/);
  await page.getByText('All as JSON').focus();
  await api('entities/till/live/pay', '10');
  await see(page, 'Cents 1 11');
  assert.equal(await page.getByText('Cents: 11').count(), 0, 'the part with the focus was replaced');
  await page.locator('h1').click();
  await see(page, 'Cents: 11');
  cut = true;
  sockets.forEach((socket) => socket.destroy());
  await see(page, 'The server cannot be reached');
  await api('entities/till/live/pay', '100');
  cut = false;
  await see(page, 'Cents: 111');
  await see(page, /^Live$/);
  await page.close();
}

async function actions() {
  const page = await newPage();
  const fill = (name, value) => page.locator(`[name="${name}"]:visible`).fill(value);
  const handler = (name, value) => async () => { await page.locator(`summary code:text-is("${name}")`).click(); await fill('in.input', value); };
  const chooseAll = () => page.locator('[data-all]').check();
  for (const [address, label, result, before, within] of [
    ['entities/printer/labels', 'Call refill…', 'Sheets: 500', () => page.locator('summary code:text-is("refill")').click()],
    ['workflows/order/o-2', 'Restart where it failed…', 'shipped with label 2'],
    ['workflows/order/o-4', 'Resume', 'It waits for an answer'],
    ['workflows/order/o-4', 'Reject…', 'It failed'],
    ['workflows/order/o-4', 'Run again…', 'It waits for an answer', null, () => page.getByLabel('Restart even if').check()],
    ['workflows/order/o-4', 'Answer…', 'It completed', () => fill('json', 'true')],
    ['workflows/order/o-3', 'Try now', 'Started an attempt'],
    ['workflows/order/o-3', 'Let it fail…', 'It failed'],
    ['workflows/new?name=march', 'Start march…', 'It completed', () => fill('in.input', '3')],
    ['entities/desk/front', 'Take the lock from front…', 'by visit/second'],
    ['workflows/visit/second', 'Send leave…', 'It completed', handler('leave', 'bye')],
    ['workflows?name=visit&is=active', 'Cancel…', 'Terminated 2 workflows', chooseAll, async () => { await button(page, 'Or terminate…').click(); await see(page, 'Terminate 2 workflows?'); }],
    ['entities/till/live', 'Delete…', 'Deleted till/live', null, () => fill('typed', 'live')],
    ['stuck', 'Send 3 again…', '3 dead letters'],
    ['stuck', 'Discard…', 'Discarded 3 messages', chooseAll],
    ['stuck', 'Try again', 'jammed: 1 parked'],
    ['stuck', 'Give up the message…', 'jammed: 1 dead letter'],
    ['schedules', 'Run now…', ', completed'],
    ['schedules', 'Pause…', 'Paused report/hourly'],
    ['schedules', 'Resume', 'Resumed report/hourly'],
    ['queues/carrier', 'Pause the queue…', 'the queue is paused'],
    ['queues/carrier', 'Resume the queue…', 'Resumed queue carrier'],
    ['queues/carrier?key=acme', 'Set limits of this key…', '2 permits are in use', async () => { await page.locator('.limits summary').click(); await fill('concurrency', '2'); }],
    ['queues/carrier?key=acme', 'Reset this key…', '1 at once'],
    ['queues/imports', 'Revoke…', 'import/i2'],
    ['sources/pays', 'Discard…', '2 dead letters'],
    ['sinks/paid', 'Move the sink…', 'Moved sink paid to newest', async () => { await page.locator('.seek summary').click(); await fill('to', 'newest'); }],
  ]) {
    console.log(address, label);
    await page.goto(address);
    if (await page.locator('[data-events]').count()) await see(page, /^Live$/);
    await before?.();
    await button(page, label).click();
    await within?.();
    await page.locator('#question button.main').click();
    await page.locator('#outcome.note').waitFor();
    await see(page, result);
  }
}

// onCall logs in to two consoles on one host, and looks at an incident in the first.
async function onCall() {
  const [token, other, otherToken] = process.argv.slice(5);
  const page = (await newPage()).removeAllListeners('console'); // the form for a login has the status 401
  for (const [address, secret] of [[server, token], [other, otherToken]]) {
    await page.goto(`${address}/ui/`);
    await page.locator('[name=token]').fill(secret);
    await page.locator('[name=token]').press('Enter');
    await see(page, 'Log out');
  }

  await page.goto('stuck');
  await see(page, /^Live$/);
  for (const width of [1280, 1366, 1440, 1920]) {
    await page.setViewportSize({ width, height: 900 });
    assert.ok(await page.locator('.bar').evaluate((e) => e.offsetHeight < 60), `the bar has several rows at ${width} px`);
  }

  await page.addInitScript(() => { window.EventSource = class extends EventTarget { close() {} }; });
  await page.reload();
  await inspect(page, 'failing');
  await page.locator('#failing').getByRole('link', { name: '3 workflows' }).click();
  await page.locator('[data-all]').check();
  await button(page, 'Restart from the failed step').click();
  await see(page, 'all 3 restarts will be refused');
  await inspect(page, 'refusals');
  await page.locator('#question button.main').click();
  await page.getByText('Show these 3').click();
  await inspect(page, 'refused');
  await page.goto('workflows/errand/undo-1');
  await see(page, 'Started by');
  await inspect(page, 'caller');
  await page.close();
}

try {
  for (const test of { panic: [panic], remote: [remote], wide: [wide], 'on-call': [onCall] }[part] ?? [screens, keyboard, numbers, override, withoutScript, live, actions]) {
    console.log(test.name);
    await test();
  }
} catch (error) {
  problems.push(error.stack);
}
await browser.close();
console.log(problems.join('\n'));
process.exit(problems.length > 0 ? 1 : 0);
