// Talks to the agent in Chromium, while its server is killed and replaced. The model is first the fake, and then a
// mock that sends each token when this script says so. With SCREENSHOTS=DIRECTORY, it saves a picture.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { on, once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { chromium } from '../../../internal/testkit/consoletest/testdata/browser/node_modules/playwright-core/index.mjs';

const [site, api, control, executablePath] = process.argv.slice(2), patience = 120_000;
const browser = await chromium.launch({ executablePath, chromiumSandbox: process.getuid() !== 0, args: ['--disable-gpu'] });
const context = await browser.newContext(), page = await context.newPage();
page.setDefaultTimeout(patience);
page.on('pageerror', (error) => assert.fail(error));

const mock = createServer().listen(0, '127.0.0.1'), requests = on(mock, 'request');
await once(mock, 'listening');
const mockFlags = ['--model-url', `http://127.0.0.1:${mock.address().port}/v1`, '--model=mock'];

// stage prints what follows, and ends the script if that does not finish.
let watchdog;
function stage(name) {
  console.log(`${Math.round(process.uptime())} s: ${name}`);
  clearTimeout(watchdog);
  watchdog = setTimeout(() => assert.fail(`timeout: ${name}`), 2 * patience).unref();
}

async function request(url, body) {
  const response = await fetch(url, body && { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
  const text = await response.text();
  assert.ok(response.ok, `${url}: ${text}`);
  return text && JSON.parse(text);
}

// deploy kills the server with SIGKILL, and starts another on the same data.
async function deploy(deployment, flags = mockFlags) {
  await request(`${control}/?${new URLSearchParams([['deployment', deployment], ...flags.map((flag) => ['flag', flag])])}`, {});
  while (!(await fetch(`${api}/readyz`).catch(() => null))?.ok) await sleep(50);
}

// modelCall returns the next request to the mock, with the functions that answer it.
async function modelCall() {
  const [incoming, response] = (await requests.next()).value, body = await json(incoming);
  assert.deepEqual([incoming.url, incoming.headers.authorization, body.model, body.stream], ['/v1/chat/completions', 'Bearer secret', 'mock', true]);
  const send = (choice) => response.write(`data: ${JSON.stringify({ choices: [choice] })}\n\n`);
  return {
    messages: body.messages,
    response,
    write: (content) => send({ delta: { content } }),
    use: (name, order) => send({ delta: { tool_calls: [{ index: 0, function: { name, arguments: JSON.stringify({ order }) } }] } }),
    end(content = '') {
      send({ delta: { content }, finish_reason: 'stop' });
      response.end('data: [DONE]\n\n');
    },
  };
}

const press = (name) => page.locator(`#${name.toLowerCase()}`).click();
const see = (selector, text) => page.waitForFunction(`document.querySelector('${selector}')?.textContent === ${JSON.stringify(text)}`);
const run = () => request(`${api}/v1/workflows/conversation/ann`);

async function say(text) {
  await page.locator('#text').fill(text);
  await press('Send');
}

const recorded = [];
const digest = (text) => createHash('sha256').update(text).digest('hex');

// digestsOf runs in the page. Its texts would take seconds to leave the browser.
const digestsOf = (paragraphs) => Promise.all(paragraphs.map(async (p) => {
  const sum = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(p.textContent));
  return [...new Uint8Array(sum)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
}));

// settles waits until the agent is idle after a last message. The page must then show exactly the memory, as text.
async function settles(last) {
  await see('#messages > :last-child', last);
  await page.locator('#stop:disabled').waitFor();
  for (let more; (more = await request(`${api}/v1/entities/memory/ann/read`, { from: recorded.length, before: 1000 })).length > 0;) recorded.push(...more);
  const want = [...recorded.map((m) => (m.tool ? `${m.tool} ${m.order}: ${m.text}` : m.text)), '']; // the last one is the preview
  assert.deepEqual(await page.locator('main p').evaluateAll(digestsOf), want.map(digest));
  assert.equal(await page.locator('main p *, #approval:visible').count(), 0);
}

// setHidden stands for a change of tabs, since a browser without a window shows them all.
const setHidden = (tab, value) => tab.evaluate((value) => {
  Object.defineProperty(document, 'hidden', { value, configurable: true });
  document.dispatchEvent(new Event('visibilitychange'));
}, value);

stage('the fake model, with a retry and an approval, beside hidden tabs');
await deploy('original', []);
const others = [await context.newPage(), await context.newPage(), await context.newPage()];
for (const tab of others) {
  await tab.goto(site);
  await setHidden(tab, true);
}
await page.goto(site);
await say('Refund the <b>flaky</b> order 7');
await see('#asks', 'Refund order 7');
if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/agent.png` });
await press('Approve');
await settles('Order 7: refunded.');
await setHidden(others[0], false);
await others[0].getByText('Order 7: refunded.').waitFor({ timeout: patience });
for (const tab of others) await tab.close();

stage('the conversation grows above 8 MiB');
await deploy('original');
const long = (n) => `${n} `.padEnd(950_000, 'lorem ipsum ');
for (let n = 0; n < 8; n++) await request(`${api}/v1/entities/memory/ann/remember`, [{ from: 'user', text: long(n) }, { from: 'model', text: 'Noted.' }]);
await request(`${site}/v1/workflows/conversation/ann/requests/say`, long(8));
(await modelCall()).end('I have read it all.');
await settles('I have read it all.');

stage('a retry and a kill, each in the middle of a reply');
await say('<img src=x onerror="throw 1">');
let call = await modelCall();
assert.ok(call.messages.reduce((sum, m) => sum + m.content.length, 0) > 8 << 20);
call.write('The first <i>try</i>');
await see('#preview', 'The first <i>try</i>');
assert.equal(await page.locator('#preview *').count(), 0);
call.response.destroy();
(await modelCall()).write('A second');
await see('#preview', 'A second');
await deploy('original');
call = await modelCall();
call.write('Third ');
await see('#preview', 'Third ');
call.end('time <b>lucky</b>.');
await settles('Third time <b>lucky</b>.');

stage('a new prompt, while an approval is open');
await say('Refund order 8');
call = await modelCall();
assert.match(call.messages[0].content, /support agent/);
call.use('refund', '8');
call.end();
await see('#asks', 'Refund order 8');
await deploy('prompt');
await press('Decline');
call = await modelCall();
const [asking, result] = call.messages.slice(-2);
assert.deepEqual([call.messages[0].content, result.content, result.tool_call_id], ['A new prompt.', 'not approved', asking.tool_calls[0].id]);

stage('a new edition, in the middle of a reply');
call.write('Sor');
await see('#preview', 'Sor');
await deploy('edition');
call = await modelCall();
assert.equal((await run()).edition ?? 1, 1);
call.end('No refund, then.');
await settles('No refund, then.');

stage('the stop button, after a reload');
await say('Go on');
call = await modelCall();
assert.equal((await run()).edition, 2);
call.write('On and on');
await page.reload();
await see('#preview', 'On and on');
await Promise.all([once(call.response, 'close'), press('Stop')]);
await settles('Stopped.');

stage('a refusal of the model, and a reply after it');
await say('Hello?');
(await modelCall()).response.writeHead(403).end();
await see('#messages > :last-child', "The agent could not answer. The server's log says why.");
await say('Thanks');
(await modelCall()).end('Goodbye.');
await settles('Goodbye.');
assert.equal(recorded.slice(24).map((m) => m.from).join(' '), 'user model user model tool model user note user note user model');

stage('the end');
await browser.close();
mock.closeAllConnections();
mock.close();
