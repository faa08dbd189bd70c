// The console works in Firefox. Playwright drives only its own build of that, so these tests use Puppeteer.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { api, server, test, until } from './harness.js';

// inFirefox declares a test that gets a page. Errors in the page, and requests that fail, fail the test.
function inFirefox(sceneName, name, run) {
  test(sceneName, name, async () => {
    const { launch } = await import('puppeteer-core');
    const browser = await launch({
      browser: 'firefox', executablePath: execFileSync('sh', ['-c', 'command -v firefox-esr || command -v firefox'], { encoding: 'utf8' }).trim(), timeout: 120_000,
      extraPrefsFirefox: { 'network.dns.disabled': true, 'network.proxy.type': 0 }, // it must not call its makers
    });
    // The first tab never gets the focus of the window, so Enter would press no button in it.
    const page = await browser.newPage(), problems = [];
    page.setDefaultTimeout(60_000);
    page.on('pageerror', (error) => problems.push(`${page.url()}: ${error.message}`));
    page.on('console', (message) => message.type() === 'error' && problems.push(`${page.url()}: ${message.text()}`));
    page.on('response', (answer) => answer.status() >= 400 && problems.push(`${answer.url()}: status ${answer.status()}`));
    try {
      await page.evaluateOnNewDocument(() => addEventListener('securitypolicyviolation', (e) => console.error(`${e.violatedDirective} blocks ${e.blockedURI}`)));
      await page.setViewport({ width: 1280, height: 800 });
      await run(page);
    } catch (error) {
      problems.push(error.stack, `${page.url()} shows: ${(await textOf(page, 'body')).slice(0, 2000)}`);
    }
    await browser.close();
    assert.ok(problems.length === 0, problems.join('\n'));
  });
}

// textOf returns no text while the element is missing, or the page is being replaced.
const textOf = (page, selector) => page.$eval(selector, (element) => element.innerText).catch(() => '');
const see = (page, selector, pattern) => until(async () => pattern.test(await textOf(page, selector)));
const isLive = (page) => see(page, '#live', /^\s*Live$/);
const click = async (page, selector) => (await page.waitForSelector(selector, { visible: true })).click();
const press = (page, label) => click(page, `xpath///button[.="${label}"]`);
const ticked = (page) => page.$$eval('tbody :checked', (boxes) => boxes.map((box) => box.closest('tr').querySelector('[data-row]').textContent));

async function openLive(page, address) {
  await page.goto(`${server}/ui/${address}`);
  await isLive(page);
}

inFirefox('Everything', 'the main pages load without errors, and fit a phone', async (page) => {
  const long = 'k'.repeat(1024), tooWide = [];
  for (const [address, pattern] of [
    ['', /cannot get past book-flight/], ['workflows', /o-4/], ['workflows/new?name=order', /Start order/], ['workflows/order/o-2', /the printer has no paper/],
    ['workflows/order/o-4', /waits for an answer/], [`workflows/visit/${long}`, /leave/], ['entities', /till/], ['entities/desk', /front/],
    ['entities/till/front', /Payments/], [`entities/desk/${long}`, /Locked/], ['views', /rooms-of/], ['stuck', /it is jammed/], ['waiting', /book-flight/],
    ['schedules', /report\/hourly/], ['queues', /carrier/], ['queues/carrier', /acme/], ['pools', /renderers/], ['topics', /Topics/], ['feeds', /notices/],
    ['sources', /pays/], ['query?sql=SELECT * FROM workflows', /o-1/],
  ]) {
    await page.goto(`${server}/ui/${address}`);
    if (await page.$('[data-events]')) await isLive(page);
    assert.match(await textOf(page, 'main'), pattern, address);
    for (const width of [390, 1280]) {
      await page.setViewport({ width, height: 800 });
      const { window, wide } = await page.evaluate(() => ({
        window: innerWidth,
        wide: [...document.querySelectorAll('html, .sheet:not(.scroll)')].filter((e) => e.scrollWidth > e.clientWidth + 1).map((e) => e.outerHTML.slice(0, 90)),
      }));
      assert.equal(window, width);
      tooWide.push(...wide.map((html) => `${address}, ${width} px: ${html}`));
      if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/firefox-${address.slice(0, 24).replace(/\W/g, '_')}-${width}.png` });
    }
  }
  assert.deepEqual(tooWide, []);
});

inFirefox('Shop', 'a live part updates, and keeps the focus and typed text', async (page) => {
  await api('entities/till/front/pay', '1');
  await openLive(page, 'entities/till/front');
  await click(page, 'summary ::-p-text(pay)');
  await page.type('details[open] [name="in.input"]', '42');
  await page.focus('#state a');
  await api('entities/till/front/pay', '10');
  await see(page, '#state', /Cents: 11\b/);
  assert.equal(await page.evaluate(() => document.activeElement.textContent), 'All as JSON');
  assert.equal(await page.$eval('details[open] [name="in.input"]', (field) => field.value), '42');
});

inFirefox('Shop', 'a question opens on a phone, closes with Escape, opens again with Enter, and acts once', async (page) => {
  await page.setViewport({ width: 390, height: 800 });
  await openLive(page, 'entities/till/front');
  await click(page, 'summary ::-p-text(pay)');
  await page.type('details[open] [name="in.input"]', '7');
  await press(page, 'Call pay…');
  await see(page, '#question[open]', /Call pay of till\/front\?/);
  assert.ok(await page.$eval('#question', (e) => e.scrollWidth <= e.clientWidth && e.getBoundingClientRect().right <= innerWidth), 'the question is too wide');
  await page.keyboard.press('Escape');
  await until(() => page.evaluate(() => document.activeElement.textContent === 'Call pay…'));

  await page.keyboard.press('Enter');
  await until(() => page.evaluate(() => document.activeElement.matches('#question[open] [name=reason]')));
  await page.keyboard.press('Enter');
  await see(page, '#outcome', /Called pay/);
  await page.reload();
  await see(page, '#state', /Cents: 7\b/);
  assert.deepEqual((await api('entities/till/front')).state, { Cents: 7, Payments: 1 });
});

// Firefox restores the boxes of a form by their positions, after a reload too.
inFirefox('Shop', 'ticks stay with their runs after Back and after a reload', async (page) => {
  const start = async (id) => {
    await api(`workflows/order/${id}`, '{"article":"sextant","cents":90000}');
    await until(async () => (await api(`workflows?is=awaiting&find=${id}`)).total === 1);
  };
  for (const id of ['o-1', 'o-2', 'o-3', 'o-4']) await start(id);
  await openLive(page, 'workflows?is=awaiting');
  for (const id of ['o-3', 'o-2']) await click(page, `[aria-label="Choose ${id}"]`);
  await click(page, 'a[data-row]::-p-text(o-1)');
  await see(page, 'h1', /o-1/);

  for (const [id, navigate] of [['o-5', () => history.back()], ['o-6', () => location.reload()]]) {
    await start(id);
    await page.evaluate(`setTimeout(${navigate})`);
    await see(page, '#rows', new RegExp(id));
    await isLive(page);
    assert.deepEqual(await ticked(page), ['o-3', 'o-2']);
  }

  await press(page, 'Cancel…');
  await click(page, '#question[open] button.main');
  await until(async () => (await api('workflows?is=cancelled')).total === 2);
  assert.deepEqual((await api('workflows?is=awaiting')).workflows.map(({ id }) => id), ['o-6', 'o-5', 'o-4', 'o-1']);
});
