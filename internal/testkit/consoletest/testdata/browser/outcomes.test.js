// An outcome shows at any node, and only once.
import assert from 'node:assert/strict';
import { api, button, confirm, newPage, see, shoot, test } from './harness.js';

const accept = (page) => page.locator('form[action$="/do"] button.main');

async function askToSave(page, key, number) {
  await page.goto(`entities/card/${key}`);
  await page.locator('summary code:text-is("save")').click();
  await page.locator('[name="in.input"]').fill(number);
  await button(page, 'Call save…').click();
}
const saves = async (key) => (await api(`entities/card/${key}`)).state.Saves;

for (const [how, javaScriptEnabled] of [['with', true], ['without', false]]) {
  test('Balanced', `an outcome shows behind a balancer, and neither a double click nor a reload acts twice, ${how} script`, async () => {
    const page = await newPage({ javaScriptEnabled });
    for (const [key, number] of [['small', '4111'], ['large', '4'.repeat(5000)]]) {
      await askToSave(page, key, number);
      await accept(page).dblclick();
      await page.locator('#outcome').getByText('Saves: 1').waitFor();
      await page.reload();
      assert.equal(await saves(key), 1);
    }

    await page.goto('schedules');
    await button(page, 'Run now…').click();
    await accept(page).click();
    await page.locator('#outcome').getByText('report/hourly').waitFor();
    await page.reload();
    assert.equal(await page.locator('#outcome').count(), 0);
    assert.equal((await api('workflows?name=report')).total, 1);
  });
}

test('Balanced', 'a deleted entity can be erased, and no address has its result then', async () => {
  const page = await newPage();
  await askToSave(page, 'ada', '4111');
  const [request] = await Promise.all([page.waitForRequest(/done=/), confirm(page)]);
  await page.locator('#outcome').getByText('4111').waitFor();
  await api('entities/card/ada', undefined, 'DELETE');
  await page.goto('entities/card/ada');
  await button(page, 'Erase…').click();
  await page.locator('[name=typed]').fill('ada');
  await confirm(page);
  await see(page, 'Erased card/ada');
  await shoot(page, 'erased');

  await page.goto(request.url());
  assert.doesNotMatch(await page.content(), /4111"|4111&|Called save/);
  assert.deepEqual(await page.context().cookies(), []);
});
