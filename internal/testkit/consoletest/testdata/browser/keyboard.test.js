// The console is used with the keyboard alone.
import assert from 'node:assert/strict';
import { newPage, see, test } from './harness.js';

test('Troubled', 'keys lead to a run and pause it', async () => {
  const page = await newPage(), keys = async (...list) => { for (const key of list) await page.keyboard.press(key); };
  const focused = () => page.evaluate(() => document.activeElement.textContent);
  await page.goto('./');
  await keys('?');
  await see(page, 'next and previous row');
  await keys('Escape', 'g', 'q');
  await page.waitForURL('**/query');
  await page.getByLabel('SQL').press('Control+Enter');
  await page.waitForURL(/sql=/);
  await keys('/', 'o', '-', '4', 'Enter');
  await page.waitForURL('**/order/o-4');
  await page.goto('workflows?find=o-4');
  await see(page, /^Live$/);
  await keys('j', 'x', 'Tab', 'Tab', 'Tab', 'Enter');
  await see(page, 'Pause order/o-4?');
  await keys('Escape');
  assert.equal(await focused(), 'Pause…');
  await keys('Enter');
  await see(page, 'Pause order/o-4?');
  await keys('Enter');
  await see(page, 'Paused order/o-4');
});
