// The console is used without script.
import { button, newPage, see, server, test } from './harness.js';

test('Everything', 'a run is found and cancelled without script', async () => {
  const page = await newPage({ javaScriptEnabled: false });
  await page.goto('views/rooms-of');
  await page.getByLabel('Group').fill('ada');
  await button(page, 'Find').click();
  await see(page, 'room/r2');
  await page.goto('workflows');
  await page.getByLabel('In id, input or error').fill('script');
  await button(page, 'Filter').click();
  await page.waitForURL(/find=script/);
  await page.locator('[data-row][href*="/visit/"]', { hasText: '<script>' }).click();
  await button(page, 'Cancel…').click();
  await button(page, 'Cancel visit/').click();
  await see(page, 'to stop.');
  await fetch(`${server}/v1/${new URL(page.url()).pathname.split('/ui/')[1]}?wait=1m`);
  await page.reload();
  await see(page, 'It was cancelled');
});
