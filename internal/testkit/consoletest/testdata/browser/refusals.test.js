// A refused form keeps what was typed, and has the reason in it.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { api, button, newPage, scene, see, server, shoot, test } from './harness.js';

const templates = new URL('../../../../api/console/templates/', import.meta.url);
const accept = (page) => Promise.all([page.waitForEvent('domcontentloaded'), page.locator('form[action$="/do"] button.main').click()]);
const field = (scope, name) => scope.locator(`[name="${name}"]:visible`);

async function fill(page, typed) {
  for (const [name, value] of Object.entries(typed)) await field(page, name).fill(value);
}

async function wantRefusal(page, reason, typed) {
  const form = page.locator('form', { has: page.locator('.refusal:visible', { hasText: reason }) });
  await form.waitFor();
  for (const [name, value] of Object.entries(typed)) assert.equal(await field(form, name).inputValue(), value, name);
}

// forms has an address, a summary to open, fields, a button, whether the question comes before the refusal, and the reason.
const forms = [
  ['entities/card/ada', 'save', { 'in.input': '0' }, 'Call save…', true, 'the bank knows no such card'],
  ['entities/printer/labels', 'refill', { 'in.sheets': '1'.repeat(30) }, 'Call refill…', true, /sheets/i],
  ['workflows/new?name=order', null, { id: 'o-1', 'in.article': 'net', 'in.cents': '7' }, 'Start order…', true, 'conflict'],
  ['workflows/order/o-4', null, { json: 'yes' }, 'Answer…', false, 'is not JSON'],
  ['queues/carrier', 'Set limits in total', { rate: '5', backlog: '9' }, 'Set limits in total…', true, /per/],
  ['sources/pays', 'Move the position', { to: 'soon', partition: '0' }, 'Move the source…', true, 'want oldest'],
  ['topics/paid', 'Limit the age', { age: 'old' }, 'Set the age…', true, 'want a duration'],
  ['feeds/notices/ada', 'Deliver entries again', { after: 'that one' }, 'Replay…', true, /./],
];

for (const [how, javaScriptEnabled] of [['with', true], ['without', false]]) {
  test('Forms', `a refused form keeps its input, ${how} script`, async () => {
    const page = await newPage({ javaScriptEnabled, refusals: true });
    for (const [address, summary, typed, label, isAsked, reason] of forms) {
      console.log(address);
      await page.goto(address);
      if (summary) await page.locator('summary', { hasText: summary }).first().click();
      await fill(page, typed);
      await button(page, label).click();
      if (isAsked) await accept(page);
      await wantRefusal(page, reason, typed);
      if (!javaScriptEnabled) continue;
      await see(page, /^(Live|As of .*)$/);
      await wantRefusal(page, reason, typed);
      assert.equal(page.url(), `${server}/ui/${address}`);
      await shoot(page, `refused-${address.replace(/\W/g, '-')}`);
    }
  });

  test('Forms', `a refused question keeps its answers, ${how} script`, async () => {
    const page = await newPage({ javaScriptEnabled, refusals: true });
    await page.goto('entities/till/front');
    await button(page, 'Delete…').click();
    await fill(page, { typed: 'frnt', reason: 'It is closed.' });
    await accept(page);
    await wantRefusal(page, 'nothing was done', { typed: 'frnt', reason: 'It is closed.' });
    await shoot(page, 'refused-question');
    await fill(page, { typed: 'front' });
    await accept(page);
    await see(page, 'Deleted till/front');

    await page.goto('workflows/order/o-1');
    await button(page, 'Run again…').click();
    await page.getByText('With another input').click();
    const old = await field(page, 'json').inputValue(), other = old.replace('rope', 'net');
    assert.equal(JSON.parse(old).article, 'rope');
    for (const [json, reason] of [[other.slice(1), 'is not JSON'], [other, 'force']]) {
      await fill(page, { json });
      await accept(page);
      await wantRefusal(page, reason, { json });
    }
    await page.getByLabel('Restart even if').check();
    await accept(page);
    await see(page, 'Restarted order/o-1');
    assert.equal((await api('workflows/order/o-1/steps')).input.article, 'net');
  });
}

test('Forms', 'a refused filter keeps the others, and stray spaces and names do not hide a match', async () => {
  const page = await newPage({ refusals: true });
  await api('workflows/parcel/p1', '"acme"');
  const filter = async (address, typed) => {
    await page.goto(address);
    await fill(page, typed);
    await Promise.all([page.waitForEvent('load'), field(page, Object.keys(typed)[0]).press('Enter')]);
  };

  await filter('workflows?is=active', { find: 'p1', attribute: 'acme' });
  await wantRefusal(page, 'acme', { find: 'p1', attribute: 'acme' });
  assert.equal(await page.locator('main tbody tr, main [data-asks]').count(), 0);
  await shoot(page, 'refused-filter');
  await fill(page, { attribute: 'shipper=acme' });
  await button(page, 'Filter').click();
  await page.waitForURL(/is=active.*shipper/);

  for (const typed of [{ attribute: 'shipper = acme' }, { attribute: ' shipper=acme' }, { attribute: 'shipper=acme ' }, { find: 'p1 ' }, { find: 'parcel/p1' }]) {
    await filter('workflows', typed);
    assert.deepEqual(await page.locator('[data-row]').allInnerTexts(), ['p1'], JSON.stringify(typed));
  }
  for (const prefix of ['front ', 'till/front']) {
    await filter('entities/till', { prefix });
    assert.deepEqual(await page.locator('[data-row]').allInnerTexts(), ['front'], prefix);
  }
  const from = '9'.repeat(30);
  await filter('topics/paid', { subject: 'ada', from });
  await wantRefusal(page, /./, { subject: 'ada', from });
});

test('Guarded', 'the address after a wrong token has the form for a login', async () => {
  const page = await newPage({ javaScriptEnabled: false, refusals: true });
  for (const [address, token, text] of [['./', 'wrong', 'the token is unknown'], ['login', scene.token, 'Log out']]) {
    await page.goto(address);
    await field(page, 'token').fill(token);
    await field(page, 'token').press('Enter');
    await see(page, text);
  }
  await page.goto('login');
  await see(page, 'Nothing has happened yet');
});

test('Shop', 'each form in which an action is typed has a place for its refusal', () => {
  for (const file of readdirSync(templates).filter((name) => name !== 'login.html')) { // a token is not sent back
    for (const [form] of readFileSync(new URL(file, templates), 'utf8').matchAll(/<form [^>]*method="post".*?<\/form>/gs)) {
      const hasFields = /<textarea|<select|<input name=|template "input"/.test(form);
      assert.ok(!hasFields || form.includes('template "refusal"'), `${file}: ${form}`);
    }
  }
});
