// People log in at a real OpenID Connect provider.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { button, confirm, newPage, openLive, scene, see, server, shoot, test, until } from './harness.js';
import { startProvider } from './provider.js';

const offer = 'Log in with OpenID Connect';
const tokens = async (page) => (await page.context().cookies(`${server}/ui/`)).filter(({ name }) => name.includes('token'));

async function signOn(page, user, address = 'entities/till/front') {
  await page.goto(address);
  await page.getByRole('link', { name: offer }).click();
  await page.getByLabel('User').fill(user);
  assert.equal(new URL(page.url()).origin, scene.issuer);
  await button(page, 'Sign in').click();
  await page.waitForURL(`${server}/**`);
}

async function askToPay(page, cents) {
  await page.locator('summary code:text-is("pay")').click();
  await page.locator('[name="in.input"]:visible').fill(cents);
  await button(page, 'Call pay…').click();
  await see(page, 'Call pay of till/front?');
}

for (const [sceneName, claim, settings] of [
  ['SignOn', 'without a client secret', {}],
  ['SignOnWithSecret', 'with a client secret', {}],
  ['SignOn', 'where an ID token has only the claims that were asked for by name', { conformIdTokenClaims: true, features: { claimsParameter: { enabled: true } } }],
]) {
  test(sceneName, `an operator signs on and acts under her name ${claim}`, async () => {
    await startProvider(settings);
    const page = await newPage({ refusals: true });
    await signOn(page, 'olga');
    await see(page, 'Log out');
    assert.equal(page.url(), `${server}/ui/entities/till/front`);

    await askToPay(page, '7');
    await page.getByLabel('Why?').fill('a late payment');
    await confirm(page);
    await see(page, 'Cents: 7');
    const audited = async () => (await readFile(scene.audit, 'utf8')).split('\n').filter((line) => line.includes('a late payment'));
    await until(async () => (await audited()).length > 0);
    for (const line of await audited()) assert.match(line, /"oidc:olga@shop\.example".*\/till\/front\/pay/);
  });
}

test('SignOn', 'a user without the role is told so, and gets no login', async () => {
  await startProvider();
  for (const [user, reason] of [['nina', 'oidc:nina@shop.example has no role'], ['carl', /oidc:carl@shop\.example .*role call/]]) {
    const page = await newPage({ refusals: true });
    await signOn(page, user);
    await see(page, reason);
    await shoot(page, `refused-${user}`);
    assert.deepEqual(await tokens(page), []);
    assert.equal((await page.goto('entities/till/front')).status(), 401);
  }
});

test('SignOn', 'a refused user can sign on with another account', async () => {
  await startProvider();
  const page = await newPage({ refusals: true });
  await signOn(page, 'nina', 'schedules');
  await see(page, 'has no role');
  await page.getByRole('link', { name: offer }).click();
  await page.getByLabel('User').fill('olga');
  await button(page, 'Sign in').click();
  await see(page, 'report/hourly');
});

test('SignOn', 'a login that the provider denies can be tried again', async () => {
  await startProvider();
  const page = await newPage({ refusals: true });
  await page.goto('schedules');
  await page.getByRole('link', { name: offer }).click();
  await button(page, 'Deny').click();
  await see(page, 'the provider has refused the login: the user has said no');
  await page.getByRole('link', { name: offer }).click();
  await page.getByLabel('User').fill('olga');
  await button(page, 'Sign in').click();
  await see(page, 'report/hourly');
});

test('SignOn', 'a provider that is down leaves the form for a token', async () => {
  const page = await newPage({ refusals: true });
  await page.goto('schedules');
  await page.getByRole('link', { name: offer }).click();
  await see(page, 'cannot reach its OpenID Connect provider');
  await page.getByLabel('Token').waitFor();
});

test('SignOn', 'a logout ends the login in all windows', async () => {
  await startProvider();
  const page = await newPage({ refusals: true }), other = await page.context().newPage();
  await signOn(page, 'olga', 'schedules');
  await openLive(other, 'schedules');
  await see(other, 'report/hourly');
  await button(page, 'Log out').click();
  for (const window of [page, other]) {
    await see(window, offer);
    assert.equal(await window.getByText('report/hourly').count(), 0);
  }
  assert.deepEqual(await tokens(page), []);
  assert.equal((await page.goto('schedules')).status(), 401);
});

// briefly signs on with a token that expires soon after prepare, and waits for that. On a slow machine a token may
// expire earlier, so each further try gets a longer one. Later tokens last an hour.
async function briefly(options, prepare) {
  let seconds = 4, expiry;
  await startProvider({ tokenSeconds: () => { expiry = Date.now() + seconds * 1000; return seconds; } });
  for (;; seconds *= 2) {
    const page = await newPage({ refusals: true, ...options });
    await signOn(page, 'olga');
    const hasExpired = until(() => Date.now() > expiry);
    const isPrepared = await Promise.race([prepare(page).then(() => Date.now() < expiry - 1000), hasExpired]);
    await hasExpired;
    if (isPrepared) {
      seconds = 3600;
      return page;
    }
    await page.context().close();
  }
}

test('SignOn', 'a live page asks for a login when its token expires, and one click returns to it', async () => {
  const page = await briefly({}, (live) => see(live, /^Live$/));
  await see(page, 'the login has expired');
  await shoot(page, 'expired');
  assert.equal(await page.getByText('Last changes').count(), 0);
  await page.getByRole('link', { name: offer }).click();
  await see(page, /^Live$/);
  assert.equal(page.url(), `${server}/ui/entities/till/front`);
});

test('SignOn', 'a confirmation after the expiry of the login changes nothing', async () => {
  const page = await briefly({ javaScriptEnabled: false }, (plain) => askToPay(plain, '7'));
  await button(page, 'Call pay of till/front').click();
  await see(page, 'the login has expired');
  await page.getByRole('link', { name: offer }).click();
  await see(page, 'It does not exist');
  assert.equal(page.url(), `${server}/ui/entities/till/front`);
});
