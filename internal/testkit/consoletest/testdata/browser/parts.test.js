// One actor works in a page while another changes the data. The templates give the list of live parts.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { api, cue, newPage, openLive, test } from './harness.js';

const templates = new URL('../../../../api/console/templates/', import.meta.url);

// partsOf returns the ids of the live parts of a template. A part whose element is in another template has its name as its id.
const partsOf = (screen) => [...readFileSync(new URL(`${screen}.html`, templates), 'utf8').matchAll(/\{\{define "live ([^"]+)"\}\}(.*)/g)]
  .map(([, name, line]) => line.match(/ id="([^"]+)"/)?.[1] ?? name);

const post = (path, body = '') => api(path, body);
const stage = (path, members) => api(`staged/${path}`, JSON.stringify(members));

// changes has, for each template, an address and a change that alters all its parts. It may have a step before the page is opened.
const changes = {
  entity: ['entities/desk/side', () => post('entities/desk/side/write', '"hello"')],
  workflow: ['workflows/order/o-4', async () => {
    await post('workflows/order/o-4/restart?force=true', '{"article":"rope","cents":99000}');
    await post('workflows/order/o-4/terminate');
  }],
  workflows: ['workflows?name=visit&is=active', () => post('workflows/visit/second/terminate')],
  stuck: ['stuck', () => post('entities/jammed/window/push/send', '"soft"')],
  waiting: ['waiting', () => post('entities/jammed/door/push/send', '"again"')],
  schedules: ['schedules', async () => {
    await post('schedules/report/hourly/pause');
    await post('entities/desk/back/write', '"hello"');
  }],
  now: ['./', async () => {
    await post('workflows/order/o-5', '{"article":"rope","cents":100}');
    await post('entities/jammed/gate/push/send', '"soft"');
    await stage('overview', { invocations: { handlers: [{ service: 'cart', handler: 'add', condition: 'running', id: 'i', count: 1 }] } });
  }],
  queues: ['queues', () => post('queues/imports/pause')],
  queue: ['queues/carrier', async () => {
    await post('workflows/shipment/s', '"acme"');
    await api('queues/carrier', '{"concurrency":7}', 'PATCH');
  }, ['actions', () => post('queues/carrier/pause')]],
  pools: ['pools', () => post('workflows/document/d', '1')],
  topics: ['topics', () => cue('publish')],
  feed: ['feeds/notices/ada', () => cue('notify')],
  sources: ['sources', () => api('sources/more', '{"from":"main/paid","to":"entity/till/pay"}', 'PUT')],
  source: ['sources/pays', async () => {
    await post('sources/pays/pause');
    await api('sources/pays/letters/1', undefined, 'DELETE');
    await stage('sources/pays', { problem: 'the broker is gone', taken: 77 });
  }],
  sink: ['sinks/paid', async () => {
    await post('sinks/paid/pause');
    await stage('sinks/paid', { problem: 'the broker is gone', next: 77 });
  }],
  views: ['views', () => post('workflows/parcel/lost', '""')],
  view: ['views/parcels', async () => {
    await post('workflows/parcel/p', '"acme"');
    await post('workflows/parcel/gone', '""');
    await stage('views/parcels', { state: 'mixed' });
  }],
  cluster: ['cluster', () => stage('cluster', { nodes: [{ id: 'n1' }, { id: 'n2' }] })],
  replicas: ['replicas', () => stage('replicas', { members: [{ id: 1 }, { id: 2 }] })],
  layout: ['pools', () => stage('overview', {
    troubles: [], held: {}, census: { incomplete: true }, unanswered: [{ part: 'pools' }], unavailable: [{ group: 1, partitions: 1, state: 'vacant' }],
  })],
};

// textOf runs in the page. It leaves out times, which pass without any update.
const textOf = (id) => {
  const part = document.getElementById(id).cloneNode(true);
  for (const time of part.querySelectorAll('time')) time.remove();
  return part.textContent;
};

test('Staged', 'each live part updates during a selection and a dialog', async () => {
  const screens = readdirSync(templates).map((file) => file.replace('.html', '')).filter((screen) => partsOf(screen).length > 0);
  assert.deepEqual(Object.keys(changes).sort(), screens.sort(), 'each template with live parts needs a change');
  await stage('cluster', { nodes: [{ id: 'n1' }] });
  await stage('replicas', { members: [{ id: 1 }] });

  const page = await newPage();
  await page.addInitScript(`window.textOf = ${textOf}`);
  for (const [screen, [address, change, [lastId, lastChange] = []]] of Object.entries(changes)) {
    await openLive(page, address);
    const ids = partsOf(screen), before = await page.evaluate((all) => all.map(window.textOf), ids);
    await page.keyboard.press('Control+a');
    await page.keyboard.press('?');
    const changed = (id) => page.waitForFunction(([part, text]) => window.textOf(part) !== text, [id, before[ids.indexOf(id)]], { polling: 100 })
      .catch(() => assert.fail(`the part ${id} of ${screen} has not changed`));

    await change();
    for (const id of ids) if (id !== lastId) await changed(id);
    await lastChange?.();
    if (lastId) await changed(lastId);
    assert.equal(await page.locator('#live').innerText(), 'Live');
    assert.ok(await page.locator('#keys').isVisible());
  }
});
