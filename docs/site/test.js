// Uses the built site in Chromium, below a path as on GitHub Pages: node docs/site/test.js CHROMIUM
// With SCREENSHOTS=DIRECTORY, the script saves a picture of each view that it checks.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const path = require('node:path');
const { chromium } = require('playwright-core');

const site = path.join(__dirname, '../../dist/site');
const prefix = '/holdfast/';
const types = { '.html': 'text/html', '.css': 'text/css', '.js': 'text/javascript', '.json': 'application/json', '.svg': 'image/svg+xml' };
const desktop = { width: 1440, height: 900 };
const phone = { width: 390, height: 844 };
const problems = [];

function serve(request, response) {
  const { pathname } = new URL(request.url, 'http://localhost');
  const file = path.join(site, pathname.slice(prefix.length), pathname.endsWith('/') ? 'index.html' : '');
  if (!pathname.startsWith(prefix) || !fs.existsSync(file)) {
    response.writeHead(404).end();
    return;
  }
  response.writeHead(200, { 'Content-Type': types[path.extname(file)] ?? 'application/octet-stream' }).end(fs.readFileSync(file));
}

// newPage opens a tab that reports errors, and that stops and reports each request to another host.
async function newPage(browser, baseURL, options) {
  const page = await browser.newPage({ baseURL, ...options });
  page.setDefaultTimeout(180_000);
  page.on('console', (message) => message.type() === 'error' && problems.push(`${page.url()}: ${message.text()} ${message.location().url}`));
  page.on('pageerror', (error) => problems.push(`${page.url()}: ${error}`));
  await page.context().route((url) => !url.href.startsWith(baseURL), (route) => {
    problems.push(`${page.url()}: loads ${route.request().url()}`);
    return route.abort();
  });

  // The theme draws diagrams in closed shadow roots, into which a test could not look.
  await page.addInitScript(() => {
    const attach = Element.prototype.attachShadow;
    Element.prototype.attachShadow = function () { return attach.call(this, { mode: 'open' }); };
  });
  return page;
}

// inspect checks that the page does not scroll sideways.
async function inspect(page, name) {
  const { width } = page.viewportSize();
  const needed = await page.evaluate(() => document.documentElement.scrollWidth);
  if (needed > width) problems.push(`${name}: needs ${needed} px of ${width}`);
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name.replace(/\W/g, '_')}-${width}.png`, animations: 'disabled' });
}

async function search(page) {
  await page.goto('./');
  await inspect(page, 'home');
  await page.locator('.md-search__button, [data-md-component=search-toggle]').filter({ visible: true }).first().click();
  await page.getByRole('combobox').fill('compensation');

  const result = page.locator('a[href*="manual/failures/"][href*="h=compensation"]').first();
  await result.waitFor();
  await inspect(page, 'search');
  await result.click();
  await page.waitForURL(/manual\/failures\//);
}

async function diagrams(page) {
  const pages = fs.readdirSync(site, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.html') && fs.readFileSync(path.join(site, name), 'utf8').includes('class="mermaid"'));
  assert.notEqual(pages.length, 0, 'no page has a diagram');

  for (const name of pages) {
    await page.goto(name);
    await page.locator('pre.mermaid').first().waitFor({ state: 'detached' });
    await page.locator('div.mermaid svg .node').first().waitFor();
    await page.locator('div.mermaid').first().scrollIntoViewIfNeeded();
    await inspect(page, path.dirname(name));
  }
}

// menu reaches a page with wide tables through the menu of a phone.
async function menu(page) {
  await page.goto('guide/reference/limits/');
  await inspect(page, 'limits');
  await page.locator('.md-header [data-md-component=drawer]').click();
  const link = page.locator('.md-nav--primary').getByRole('link', { name: 'Commands', exact: true });
  await link.scrollIntoViewIfNeeded();
  await inspect(page, 'menu');
  await link.click();
  await page.waitForURL(/reference\/commands\//);
  await inspect(page, 'commands');
}

async function main() {
  const server = http.createServer(serve).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  const baseURL = `http://127.0.0.1:${port}${prefix}`;

  // The browser resolves no names, so that even its own services reach no other host.
  const args = ['--disable-gpu', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  const browser = await chromium.launch({ executablePath: process.argv[2], chromiumSandbox: process.getuid?.() !== 0, args });
  try {
    const wide = await newPage(browser, baseURL, { viewport: desktop, colorScheme: 'light' });
    await search(wide);
    await diagrams(wide);

    const narrow = await newPage(browser, baseURL, { viewport: phone, colorScheme: 'dark' });
    await search(narrow);
    await diagrams(narrow);
    await menu(narrow);
  } finally {
    await browser.close();
    server.close();
    problems.forEach((problem) => console.error(problem));
  }
  assert.equal(problems.length, 0, 'the site has problems');
  console.log('site: ok');
}

main();
