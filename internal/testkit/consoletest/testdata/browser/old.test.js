// The filters by time find runs that earlier servers and earlier releases have stored.
import assert from 'node:assert/strict';
import { api, button, confirm, newPage, scene, see, server, test } from './harness.js';

const ids = (day, from, to) => Array.from({ length: to - from }, (_, n) => `${day}-${String(from + n).padStart(2, '0')}`);

async function submit(page, control) {
  await Promise.all([page.waitForEvent('load'), control.click()]);
}

// between fills in both ends of the range, and returns the ids on all pages, the oldest first.
async function between(page, since, until) {
  await page.getByLabel('Started since').fill(since);
  await page.getByLabel('until', { exact: true }).fill(until);
  await submit(page, button(page, 'Filter'));

  const found = [], next = page.getByRole('link', { name: 'Next page' });
  for (;; await submit(page, next)) {
    found.push(...await page.locator('a[data-row]').evaluateAll((rows) => rows.map((row) => decodeURIComponent(row.pathname.split('/').at(-1)))));
    if (await next.count() === 0) break;
  }
  assert.equal(await page.locator('#total').textContent(), `${found.length}`, `the total from ${since} until ${until}`);
  return found.reverse();
}

async function metric(name) {
  return Number((await (await fetch(`${server}/metrics`)).text()).match(new RegExp(`^${name} (\\S+)$`, 'm'))[1]);
}

test('OldRuns', 'a range finds the runs of past days, which stay on disk', async () => {
  const page = await newPage(), [first, second, third] = scene.days;
  assert.equal(await metric('holdfast_store_instances_in_memory'), 0);
  await page.goto('workflows');
  for (const [since, until, want] of [
    [`${second} 09:10`, `${second} 09:20`, ids(second, 10, 20)],
    [`${first} 09:58`, `${third} 09:02`, [...ids(first, 58, 60), ...ids(second, 0, 60), ...ids(third, 0, 2)]],
    [`${second}T11:10+02:00`, `${second}T04:12-05:00`, ids(second, 10, 12)],
    ['7d', '3d', ids(second, 0, 60)],
    ['', second, ids(first, 0, 60)],
    [third, '', ids(third, 0, 60)],
    [`${first} 10:00`, `${second} 09:00`, []],
    ['1d', '', []],
  ]) {
    assert.deepEqual(await between(page, since, until), want, `from ${since} until ${until}`);
  }
  assert.equal(await metric('holdfast_store_instances_in_memory'), 0);
});

test('OldRuns', 'a range narrows the other filters, and an action on all that match', async () => {
  const page = await newPage(), [, day] = scene.days, range = [`${day} 09:10`, `${day} 09:20`];
  const minutes = (...list) => list.map((minute) => `${day}-${minute}`);
  for (const [filter, want] of [
    ['is=completed', minutes(12, 15, 18)], ['is=failed&name=trip', minutes(10, 13, 16, 19)], ['find=-15', minutes(15)], ['is=active', minutes(11, 14, 17)],
  ]) {
    await page.goto(`workflows?${filter}`);
    assert.deepEqual(await between(page, ...range), want, filter);
  }

  await page.locator('[data-all]').check();
  await page.getByLabel(/that match/).check();
  await button(page, 'Pause…').click();
  await see(page, 'Pause 3 workflows?');
  await confirm(page);
  await see(page, 'Paused 3 workflows');
  assert.deepEqual((await api('workflows?is=paused&order=oldest')).workflows.map(({ id }) => id), minutes(11, 14, 17));
});

// nanoseconds keeps the digits that a Date would lose.
const nanoseconds = (time) => BigInt(Date.parse(time.replace(/\.\d+/, ''))) * 1_000_000n + BigInt((time.match(/\.(\d+)/)?.[1] ?? '').padEnd(9, '0'));

test('Releases', 'a range finds the runs that earlier releases have stored', async () => {
  const page = await newPage();
  for (const [release, address] of Object.entries(scene.releases)) {
    const { workflows } = await (await fetch(`${address}/v1/workflows?is=active&order=oldest&limit=1000`)).json();
    const within = (since, until) => workflows.filter(({ started_at: start }) => (
      (!since || nanoseconds(start) >= nanoseconds(since)) && nanoseconds(start) <= nanoseconds(until)));
    const stored = within('', scene.opened), [first, last] = [stored[2].started_at, stored.at(-3).started_at]; // a delayed run starts later
    assert.ok(stored.length >= 8, `${release} has only ${stored.length} runs`);

    await page.goto(`${address}/ui/workflows?is=active`);
    for (const range of [[first, last], ['', first], [last, scene.opened]]) {
      assert.deepEqual(await between(page, ...range), within(...range).map(({ id }) => id), `${release}: ${range}`);
    }
  }
});
