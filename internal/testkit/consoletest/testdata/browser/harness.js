// What all browser tests share. TestInABrowser runs each *.test.js file without arguments, to list its tests,
// and then once for each test, with a new server. With SCREENSHOTS=DIRECTORY, inspect and shoot save pictures.
import assert from 'node:assert/strict';

const [chosen, executablePath, setting] = process.argv.slice(2);
const tests = [], problems = [];
let launched; // the promise of Chromium

// scene has what the test's scene in Go has returned.
export const scene = JSON.parse(setting ?? '{}');
export const { server } = scene;

// test declares a test. Its scene is the name of a method of the type scenes in Go.
export function test(sceneName, name, run) {
  if (tests.push({ scene: sceneName, name, run }) === 1) setImmediate(main);
}

// launch starts Chromium. That waits for the first page, because some tests use Firefox, or no browser.
async function launch() {
  const { chromium } = await import('playwright-core');
  return chromium.launch({ executablePath, chromiumSandbox: process.getuid() !== 0, args: ['--disable-gpu'] });
}

async function main() {
  if (!chosen) return console.log(JSON.stringify(tests));
  try {
    await tests.find(({ name }) => name === chosen).run();
  } catch (error) {
    problems.push(error.stack);
    for (const page of (await launched)?.contexts().flatMap((context) => context.pages()) ?? []) {
      problems.push(`${page.url()} shows: ${(await page.locator('body').innerText({ timeout: 2000 }).catch(String)).slice(0, 2000)}`);
    }
  }
  await (await launched)?.close();
  console.log(problems.join('\n'));
  process.exit(problems.length > 0 ? 1 : 0);
}

// newPage opens the window of a new person. Errors in it fail the test. With refusals, those of requests do not.
export async function newPage({ refusals, ...options } = {}) {
  launched ??= launch();
  const context = await (await launched).newContext({ baseURL: `${server}/ui/`, ...options });
  context.setDefaultTimeout(Number(process.env.PATIENCE_SECONDS ?? 60) * 1000);
  context.on('console', (message) => {
    const expected = refusals && message.text().startsWith('Failed to load resource');
    if (message.type() === 'error' && !expected) problems.push(`${message.page().url()}: ${message.text()}`);
  });
  context.on('weberror', (error) => problems.push(`${error.page().url()}: ${error.error().stack}`));
  context.on('dialog', () => assert.fail('a script from the data has run'));
  return context.newPage();
}

// api is a second actor, who uses the HTTP interface. A body is JSON text. A refusal fails the test.
export async function api(path, body, method = body === undefined ? 'GET' : 'POST') {
  const headers = { 'Content-Type': 'application/json', ...scene.token && { Authorization: `Bearer ${scene.token}` } };
  const answer = await fetch(`${server}/v1/${path}`, { method, body, headers }), text = await answer.text();
  assert.ok(answer.ok, `${method} ${path}: ${answer.status} ${text}`);
  return text ? JSON.parse(text) : null;
}

// cue calls a function of the scene in Go.
export async function cue(name) {
  assert.ok((await fetch(`${scene.cues}/${encodeURIComponent(name)}`)).ok, `the scene has no cue ${name}`);
}

// until waits for a condition outside a page.
export async function until(condition) {
  for (const end = Date.now() + 60_000; !await condition(); await new Promise((resolve) => { setTimeout(resolve, 50); })) {
    assert.ok(Date.now() < end, `still false: ${condition}`);
  }
}

export const see = (page, text) => page.getByText(text).filter({ visible: true }).first().waitFor();
export const button = (page, name) => page.getByRole('button', { name }).first();
export const confirm = (page) => Promise.all([page.waitForEvent('domcontentloaded'), page.locator('#question button.main').click()]);

// openLive opens a page, and waits until it is live.
export async function openLive(page, address) {
  await page.goto(address);
  await see(page, /^Live$/);
}

// freeze keeps the pages that a window opens from now on as they were loaded.
export const freeze = (page) => page.addInitScript(() => { window.EventSource = class extends EventTarget { close() {} }; });

export async function logIn(page, token = scene.token, address = server) {
  await page.goto(`${address}/ui/`);
  await page.locator('[name=token]').fill(token);
  await page.locator('[name=token]').press('Enter');
  await see(page, 'Log out');
}

// shoot saves pictures of a page on a laptop and on a phone.
export async function shoot(page, name) {
  if (!process.env.SCREENSHOTS) return;
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name}-${width}.png` });
  }
}

// inspect checks the width, the contrast and the other rules of accessibility. A wide window gets the other colour
// scheme than the phone, so even the short form, with one scheme for the phone, sees both widths and both schemes.
export async function inspect(page, name) {
  await page.evaluate((await import('axe-core')).default.source);
  const looks = scene.phoneSchemes.flatMap((scheme) => [[390, scheme], [1440, scheme === 'dark' ? 'light' : 'dark']]);
  for (const [width, colorScheme] of looks) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    const found = await page.evaluate(async () => {
      const { violations } = await globalThis.axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'], resultTypes: ['violations'], preload: false });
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
