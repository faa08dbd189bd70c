// Each screen fits its window, and follows the rules of accessibility.
import assert from 'node:assert/strict';
import { api, button, freeze, inspect, logIn, newPage, scene, see, test, until } from './harness.js';

test('Everything', 'each screen is accessible', async () => {
  const page = await newPage(), long = 'k'.repeat(1024);
  await freeze(page);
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
});

test('Panic', 'a panic is explained', async () => {
  const page = await newPage();
  await freeze(page);
  await page.goto('workflows/payout/p');
  for (const text of [/nil pointer dereference, at .*panic_test\.go:\d+/, 'not yet processed the outcome of step 1', 'the bank is closed', 'msg=dialling', 'request-7']) {
    await see(page, text);
  }
  await inspect(page, 'panic');
});

test('Wide', 'the troubled parts of a wide run are found', async () => {
  const page = await newPage();
  await page.goto('./');
  await page.getByRole('link', { name: 'Look into it' }).click();
  await see(page, 'activity, step 314');
  await see(page, 'the table is locked');
  await page.goto('workflows/snapshot/s?step=311');
  const position = await page.locator('#heartbeat .json').textContent();
  await page.locator('#heartbeat .json').filter({ hasNotText: new RegExp(`^${position}$`) }).waitFor(); // without a reload
  await freeze(page);
  await page.goto('workflows/snapshot/s');
  await page.getByRole('link', { name: 'Step 312', exact: true }).click();
  await see(page, 'activity, step 312');
  assert.match(await page.locator('#heartbeat').textContent(), /1200.*<script>alert.*Changed/s);
  await inspect(page, 'wide');
});

test('Remote', 'an outage of another application is shown', async () => {
  const page = await newPage();
  await freeze(page);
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

  await fetch(`${scene.partner}/mend`);
  await until(async () => !(await api('overview')).troubles.some((trouble) => trouble.type === 'remote'));
  await look('healthy', [
    ['./', '1 message was given up'],
    ['workflows/purchase/call', 'It completed'],
    ['workflows/purchase/child', 'in application partner'],
    ['workflows/remote.partner.crate/child', 'the copy of a child'],
  ]);
});

test('Incident', 'an incident is readable with two consoles on one host', async () => {
  const page = await newPage({ refusals: true }); // the form for a login has the status 401
  await logIn(page);
  await logIn(page, scene.otherToken, scene.other);

  await page.goto('stuck');
  await see(page, /^Live$/);
  for (const width of [1280, 1366, 1440, 1920]) {
    await page.setViewportSize({ width, height: 900 });
    assert.ok(await page.locator('.bar').evaluate((e) => e.offsetHeight < 60), `the bar has several rows at ${width} px`);
  }

  await freeze(page);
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
});
