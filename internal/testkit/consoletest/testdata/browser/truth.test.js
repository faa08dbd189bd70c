// A page says only what is true now. Each page is open while a second actor changes the data.
import assert from 'node:assert/strict';
import { api, button, confirm, cue, newPage, openLive, see, server, shoot, test, until } from './harness.js';

const lacks = async (page, text) => assert.doesNotMatch(await page.locator('main').innerText(), text);
const isIn = (run, text) => until(async () => JSON.stringify(await api(`workflows/${run}`)).includes(text));
const visit = async (id) => {
  await api(`workflows/visit/${id}`, JSON.stringify(id));
  await isIn(`visit/${id}`, '"kind":"signal"');
};

test('Shop', 'a cancellation that waits is shown, and Resume does not promise to continue', async () => {
  const page = await newPage();
  await visit('ann');
  await api('workflows/visit/ann/pause', '');
  await openLive(page, 'workflows/visit/ann');
  await lacks(page, /cancellation/);
  await api('workflows/visit/ann/cancel', '');
  await see(page, 'A cancellation waits');
  await openLive(page, 'workflows');
  await see(page, 'paused, and a cancellation waits');
  await openLive(page, 'workflows/visit/ann');
  await button(page, 'Resume…').click();
  await see(page, 'so the run does not continue');
  await shoot(page, 'cancellation');
  await confirm(page);
  await see(page, 'It was cancelled');
});

test('Shop', 'an erased run says so, and is not counted as terminated', async () => {
  const page = await newPage();
  await api('workflows/march/m', '1');
  await visit('ended');
  await api('workflows/visit/ended/terminate', '');
  await openLive(page, 'workflows/march/m');
  await see(page, 'It completed');
  await api('erase/march/m', '');
  await see(page, 'It was erased');
  await lacks(page, /terminated|no step/i);
  await shoot(page, 'erased');
  await openLive(page, 'workflows');
  await see(page, /^Terminated\s*1$/);
  await page.getByRole('link', { name: /^Erased\s*1$/ }).click();
  await see(page, '1 of 1');
  assert.match(await page.locator('#rows tbody').innerText(), /march\/m\s+erased/);
});

test('Idle', 'the first screen names each pause, and none hides another', async () => {
  const page = await newPage(), schedule = (await api('schedules')).schedules[0];
  await visit('ann');
  await openLive(page, '');
  const pauses = [['workflows/visit/ann', '1 workflow is paused.'], ['queues/carrier', '1 paused queue holds work back.'],
    [`schedules/${schedule.workflow}/${schedule.id}`, '1 schedule is paused.']];
  for (const [path, text] of pauses) {
    await see(page, 'All is well.');
    await api(`${path}/pause`, '');
    await see(page, text);
    await lacks(page, /All is well/);
    await api(`${path}/resume`, '');
  }
  for (const [path] of pauses) await api(`${path}/pause`, '');
  await api('workflows/parcel/lost', '""');
  for (const [, text] of pauses) await see(page, text);
  await see(page, '1 view may give wrong answers.');
  await shoot(page, 'pauses');
});

test('Connected', 'the first screen names a paused source', async () => {
  const page = await newPage(), { name } = (await api('sources')).sources[0];
  await openLive(page, '');
  await lacks(page, new RegExp(`The source ${name} is paused`));
  await api(`sources/${name}/pause`, '');
  await see(page, `The source ${name} is paused`);
  await lacks(page, /All is well/);
});

test('LosingANode', 'the first screen names a node that is gone', async () => {
  const page = await newPage();
  await api('entities/till/a/pay', '5');
  await openLive(page, '');
  await see(page, 'All is well.');
  await cue('lose it');
  await see(page, 'Node n2 is unreachable.');
  await lacks(page, /All is well/);
  await cue('take over');
  await see(page, 'A node has died.');
  await lacks(page, /All is well/);
});

test('Replicas', 'a replica that is down is named, and pages explain and outlast the loss of the majority', async () => {
  const page = await newPage({ refusals: true }), plain = await newPage({ refusals: true, javaScriptEnabled: false });
  await api('entities/till/a/pay', '5');
  await openLive(page, '');
  await see(page, 'All is well.');
  await cue('stop the third');
  await see(page, '1 replica has a problem.');
  await see(page, /Replica \d: unreachable/);
  await lacks(page, /All is well/);
  await shoot(page, 'replica');

  await cue('stop the second');
  await until(async () => (await api('replicas')).problem);
  await openLive(page, 'replicas');
  await see(page, 'Requests are not served');
  assert.equal(await page.locator('#replicas tbody tr').count(), 3);
  await shoot(page, 'minority');
  assert.equal((await plain.goto(`${server}/ui/entities/till/a`)).status(), 503);
  await see(plain, 'This page tries again by itself. Show the replicas');

  await cue('start the second');
  await page.getByText('Requests are not served').waitFor({ state: 'hidden' });
  await see(plain, 'Cents: 5');
});

test('Idle', 'a loop says that only its last pass is shown', async () => {
  const page = await newPage();
  await api('workflows/tally/t', '0');
  await openLive(page, 'workflows/tally/t');
  await lacks(page, /pass/);
  await api('workflows/tally/t/signals/notch', '7');
  await see(page, 'Only the last pass is shown.');
  await see(page, 'Input of this pass');
  await isIn('tally/t', '"kind":"signal"');
  await api('workflows/tally/t/terminate', '');
  await see(page, 'It was terminated');
  await see(page, 'signal notch in this pass');
  await lacks(page, /none came/);
  await shoot(page, 'loop');
  await openLive(page, 'workflows');
  await see(page, 'later pass');
});

test('Held', 'on a held copy nothing is said to run or retry, and a change is refused for certain', async () => {
  const page = await newPage({ refusals: true });
  await openLive(page, 'waiting');
  await see(page, 'for the activation');
  await openLive(page, 'workflows/document/d');
  await see(page, 'render, which waits for the activation.');
  await lacks(page, /retrying|Under way|Next attempt/);
  await shoot(page, 'held');
  await button(page, 'Pause…').click();
  await see(page, 'nothing was done: the data is restored');
  await openLive(page, 'workflows/document/d');
  await api('activate', '');
  await see(page, 'waits for a worker of pool renderers');
  await lacks(page, /held/i);
});

test('Idle', 'a place without a worker is shown on each page until one comes', async () => {
  const [now, pools, run] = [await newPage(), await newPage(), await newPage()];
  await openLive(now, '');
  await openLive(pools, 'pools');
  await api('workflows/reprint/w', '"renderers/west"');
  await openLive(run, 'workflows/reprint/w');
  await see(now, '1 place lacks a worker.');
  await see(now, 'Place renderers/west has no worker for render');
  await see(pools, 'Start one with work --pool renderers/west');
  await see(run, 'waits for a worker of place renderers/west.');
  await shoot(pools, 'places');
  await cue('start a worker in the west');
  await see(run, 'It completed');
  await see(pools, 'serving in renderers/west');
  await see(now, 'All is well.');
});

test('Shop', 'signals that a run has never received are shown, and lead to it', async () => {
  const page = await newPage();
  await visit('ann');
  await api('workflows/visit/ann/pause', '');
  await openLive(page, 'workflows/visit/ann');
  for (const text of ['"one"', '"two"', '"three"']) await api('workflows/visit/ann/signals/leave', text);
  await see(page, '3 signals wait for it.');
  await api('workflows/visit/ann/resume', '');
  await see(page, 'It has ended without receiving 2 signals leave.');
  await openLive(page, '');
  await see(page, 'that have ended with unreceived signals: 1');
  await page.getByRole('link', { name: 'Runs of visit' }).click();
  await see(page, 'visit/ann');
});
