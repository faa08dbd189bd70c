// Actions are asked for, confirmed and done.
import assert from 'node:assert/strict';
import { api, button, confirm, freeze, inspect, newPage, see, test } from './harness.js';

test('Shop', 'the field of a number takes only numbers', async () => {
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
});

test('Everything', 'a forced restart insists on its box', async () => {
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
  await freeze(page);
  await page.reload();
  await inspect(page, 'restarted');
  await page.getByRole('link', { name: '1st run' }).click();
  await see(page, 'This is the 1st run');
});

test('Everything', 'each action has its effect', async () => {
  const page = await newPage();
  const fill = (name, value) => page.locator(`[name="${name}"]:visible`).fill(value);
  const handler = (name, value) => async () => { await page.locator(`summary code:text-is("${name}")`).click(); await fill('in.input', value); };
  const chooseAll = () => page.locator('[data-all]').check();
  await api('entities/till/live/pay', '1');
  await api('workflows/order/o-4/pause', '');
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
    ['workflows?name=visit&is=active', 'Terminate…', 'Terminated 3 workflows', chooseAll],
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
    await confirm(page);
    await page.locator('#outcome.note').waitFor();
    await see(page, result);
  }
});
