// Chats in two tabs through nginx, while the server is killed. With SCREENSHOTS=DIRECTORY, it saves a picture.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { chromium } from '../../../internal/testkit/consoletest/testdata/browser/node_modules/playwright-core/index.mjs';

const [site, api, control, executablePath] = process.argv.slice(2), patience = 120_000;
const browser = await chromium.launch({ executablePath, chromiumSandbox: process.getuid() !== 0, args: ['--disable-gpu'] });
const context = await browser.newContext();
context.setDefaultTimeout(patience);
context.on('weberror', (problem) => assert.fail(problem.error()));

async function request(method, url) {
  const response = await fetch(url, { method });
  assert.ok(response.ok, `${url}: ${await response.text()}`);
}

async function start() {
  await request('POST', `${control}/start`);
  for (const end = Date.now() + patience; !(await fetch(site, { method: 'HEAD' })).ok; await sleep(50)) assert.ok(Date.now() < end, 'the server does not start');
}

async function open(name) {
  const page = await context.newPage();
  await page.goto(site);
  return { name, page, said: [] };
}

// say submits messages without waiting for their answers.
function say(tab, count, text = '<b>hello</b>') {
  const texts = Array.from({ length: count }, (_, n) => `${text} ${tab.said.length + n}`);
  tab.said.push(...texts.map((one) => `${tab.name}: ${one}`));
  return tab.page.locator('#draft').evaluate((form, [name, all]) => all.forEach((one) => {
    form.elements.from.value = name;
    form.elements.text.value = one;
    form.requestSubmit();
  }), [tab.name, texts]);
}

const see = (tab, text) => tab.page.locator('#messages').getByText(text, { exact: true }).first().waitFor();
const shown = (tab) => tab.page.locator('#messages li').evaluateAll((items) => items.map((item) => [item.value, item.textContent]));

await start();
const tabs = [await open('ada'), await open('bob')], [ada, bob] = tabs;
const both = (act) => Promise.all(tabs.map(act));

async function check() {
  await both((reader) => both((writer) => see(reader, writer.said.at(-1))));
  const [first, second] = await both(shown);
  assert.deepEqual(first, second);
  assert.deepEqual(first.map(([number]) => number), first.map((_, n) => n + 1));
  for (const { name, said } of tabs) assert.deepEqual(first.map(([, text]) => text).filter((text) => text.startsWith(name)), said);
}

// outage lasts until nginx has refused the stream of each tab.
async function outage() {
  await request('POST', `${control}/kill`);
  await both(({ page }) => page.waitForResponse((response) => response.url().includes('?watch') && response.status() === 502));
  await both((tab) => say(tab, 5));
  await start();
  await check();
}

await outage(); // before the first message

await both((tab) => say(tab, 100));
await see(bob, ada.said.at(-95));
await outage(); // at work

await ada.page.route('**/say', async (route) => {
  const answer = await route.fetch();
  assert.ok(answer.ok(), await answer.text());
  await request('POST', `${control}/kill`);
  await route.abort();
}, { times: 1 });
await Promise.all([ada.page.waitForEvent('requestfailed', (failed) => failed.method() === 'POST'), say(ada, 1)]);
await outage(); // between a commit and its answer

await bob.page.reload();
await check();
if (process.env.SCREENSHOTS) await bob.page.screenshot({ path: `${process.env.SCREENSHOTS}/chat.png` });

// A deletion resets the tabs, a refused message holds up no other, and rooms are separate.
const count = ada.said.length + bob.said.length;
await request('DELETE', `${api}/v1/feeds/messages/lobby`);
await bob.page.getByLabel('Room').fill('garden');
await bob.page.getByRole('button', { name: 'Join' }).click();
await bob.page.getByRole('heading', { name: 'garden' }).waitFor();
await say(ada, 1, 'long'.repeat(1000));
await ada.page.getByText('Refused with status').waitFor();
await both((tab) => say(tab, 1));
await both((tab) => see(tab, tab.said.at(-1)));
assert.deepEqual(await both(shown), [[[count + 1, ada.said.at(-1)]], [[1, bob.said.at(-1)]]]);
await browser.close();
