// Two nodes of a cluster serve the console in turn, behind nginx.
import assert from 'node:assert/strict';
import { api, button, confirm, cue, logIn, newPage, openLive, scene, see, server, test, until } from './harness.js';

const { nodes, members, runs } = scene;
const authorized = { headers: { Authorization: `Bearer ${scene.token}` } };
const read = async (node, address) => (await fetch(`http://${node}/ui/${address}`, authorized)).text();

async function loggedIn(options) {
  const page = await newPage({ refusals: true, ...options });
  await logIn(page);
  return page;
}

// nodeOf returns the node of the next answer whose address matches.
const nodeOf = async (page, address) => (await page.waitForResponse(address)).headers()['served-by'];

// onEachNode repeats a function until it has returned each node. A request in between changes whose turn it is.
async function onEachNode(act) {
  const missing = new Set(nodes);
  for (let tries = 0; missing.size > 0; tries++) {
    assert.ok(tries < 12, `nginx never chose ${[...missing]}`);
    if (tries % 2 === 1) await api('kinds');
    missing.delete(await act());
  }
}

// across asks and confirms. It returns the node of the confirmation, unless that also served the question or the outcome.
async function across(page, label) {
  const [asked] = await Promise.all([nodeOf(page, /\/ui\/ask/), button(page, label).click()]);
  await api('kinds'); // offsets the turn that a confirmation takes to see whether the server is there
  const [done, shown] = await Promise.all([nodeOf(page, /\/ui\/do$/), nodeOf(page, /[?&]done=/), page.locator('[action$="/ui/do"] button.main').click()]);
  await page.locator('#outcome').waitFor();
  return done !== asked && done !== shown && done;
}

async function enterCard(page, card) {
  await page.locator('summary code:text-is("set-card")').click();
  await page.locator('[name="in.input"]:visible').fill(card);
}

test('Nodes', 'a login and a logout hold at both nodes', async () => {
  const page = await loggedIn();
  const visit = (status) => onEachNode(async () => {
    const answer = await page.goto('cluster');
    assert.equal(answer.status(), status);
    return answer.headers()['served-by'];
  });
  await visit(200);
  for (const node of nodes) await see(page, node);
  await button(page, 'Log out').click();
  await page.locator('[name=token]').waitFor();
  await visit(401);
});

test('Nodes', 'the stream of each node follows the entities of both', async () => {
  const page = await loggedIn();
  let changes = 0;
  for (const key of members) {
    await onEachNode(async () => {
      const [node] = await Promise.all([nodeOf(page, /\/ui\/events/), openLive(page, `entities/member/${key}`)]);
      await api(`entities/member/${key}/set-card`, `"card-${++changes}"`);
      await page.locator('#state').getByText(`card-${changes}`).waitFor();
      return node;
    });
  }
});

test('Nodes', 'a live page continues at the other node when its own stops', async () => {
  const page = await loggedIn();
  const [node] = await Promise.all([nodeOf(page, /\/ui\/events/), openLive(page, 'stuck')]);
  await cue(`stop node ${nodes.indexOf(node)}`);
  for (const key of members) {
    await api(`entities/member/${key}/bill/send`, `"card of ${key}"`);
    await see(page, `"card of ${key}"`);
  }
  await see(page, /^Live$/);
});

test('Nodes', 'a call has one effect, and the other node shows its result', async () => {
  const page = await loggedIn(), [key] = members;
  let calls = 0;
  await onEachNode(async () => {
    await openLive(page, `entities/member/${key}`);
    await enterCard(page, `card-${++calls}`);
    const node = await across(page, 'Call set-card…');
    assert.match(await page.locator('#outcome').innerText(), new RegExp(`Called set-card.*card-${calls}.*Calls: ${calls}\\b`, 's'));
    return node;
  });
  assert.deepEqual((await api(`entities/member/${key}`)).state, { Card: `card-${calls}`, Calls: calls });
});

test('Nodes', 'the other node shows that a schedule has started a run', async () => {
  const page = await loggedIn();
  let started = 0;
  await onEachNode(async () => {
    await openLive(page, 'schedules');
    const node = await across(page, 'Run now…');
    assert.match(await page.locator('#outcome').innerText(), /Started a run of report\/hourly/);
    started++;
    await until(async () => (await api('workflows?name=report&is=completed')).total === started);
    return node;
  });
  assert.equal((await api('workflows?name=report')).total, started);
});

test('Nodes', 'a confirmation that reaches both nodes has one effect', async () => {
  const page = await loggedIn(), [key] = members;
  for (const [address, label, prepare] of [[`entities/member/${key}`, 'Call set-card…', () => enterCard(page, 'card-1')], ['schedules', 'Run now…']]) {
    await openLive(page, address);
    await prepare?.();
    await button(page, label).click();
    const body = await page.locator('#question form').evaluate((form) => `${new URLSearchParams(new FormData(form))}`);
    await onEachNode(async () => {
      const answer = await page.request.post(`${server}/ui/do`, { data: body, headers: { 'Content-Type': 'application/x-www-form-urlencoded' }, maxRedirects: 0 });
      assert.equal(answer.status(), 303);
      await until(async () => (await api('workflows?name=report&is=active')).total === 0);
      return answer.headers()['served-by'];
    });
  }
  assert.deepEqual((await api(`entities/member/${key}`)).state, { Card: 'card-1', Calls: 1 });
  assert.equal((await api('workflows?name=report')).total, 1);
});

// erases checks that each node shows a secret at each address and in a live page, erases it, and checks that none does.
// The addresses in a person's history need not show it before.
async function erases(page, secret, { addresses, history = [], live, erase }) {
  const watchers = [];
  for (const node of nodes) {
    for (const address of addresses) await until(async () => (await read(node, address)).includes(secret));
    const watcher = await newPage({ refusals: true, extraHTTPHeaders: authorized.headers });
    await openLive(watcher, `http://${node}/ui/${live}`);
    await until(async () => (await watcher.content()).includes(secret));
    watchers.push(watcher);
  }

  await erase();
  await see(page, /^Erased /);
  for (const node of nodes) {
    for (const address of addresses) assert.ok(!(await read(node, address)).includes(secret), `${node} shows the secret at ${address}`);
  }
  for (const address of history) {
    await onEachNode(async () => {
      const answer = await page.goto(address);
      assert.ok(answer.status() < 500 && !(await answer.text()).includes(secret), `${address} fails, or shows the secret`);
      return answer.headers()['served-by'];
    });
  }
  for (const watcher of watchers) {
    await until(async () => !(await watcher.content().catch(() => secret)).includes(secret)); // it may be reloading
    await watcher.context().close();
  }
  assert.ok(!JSON.stringify(await page.context().cookies()).includes('outcome'), 'the browser keeps an outcome');
}

async function eraseHere(page, address, typed) {
  await openLive(page, address);
  await button(page, 'Erase…').click();
  await page.locator('[name=typed]').fill(typed);
  await confirm(page);
}

const sql = (table) => [`query?sql=SELECT * FROM ${table}`, `query.json?sql=SELECT * FROM ${table}`];

test('Nodes', 'no node shows the values of an erased entity', async () => {
  const page = await loggedIn();
  await api('entities/member/spared/set-card', '"card-spared"');
  for (const key of members) {
    const secret = `4111-${key}`, address = `entities/member/${key}`;
    await openLive(page, address);
    await enterCard(page, secret);
    await button(page, 'Call set-card…').click();
    const [outcome] = await Promise.all([page.waitForResponse(/[?&]done=/), confirm(page)]);
    await page.locator('#outcome').getByText(secret).waitFor();
    await api(`${address}/bill/send`, `"${secret}"`);

    await erases(page, secret, {
      addresses: ['', 'stuck', 'stuck.json', 'entities/member', 'entities/member.json', address, `${address}.json`, ...sql('entities'), ...sql('dead_letters')],
      history: [outcome.url()], live: address, erase: () => eraseHere(page, address, key),
    });
  }
  for (const node of nodes) assert.match(await read(node, 'entities/member'), /card-spared/);
});

test('Nodes', 'no node shows the values of an erased run', async () => {
  const page = await loggedIn();
  for (const id of runs) {
    const secret = `4111-${id}`, address = `workflows/enrol/${id}`;
    await api(address, `"${secret}"`);
    await erases(page, secret, {
      addresses: ['', 'workflows', 'workflows.json', 'workflows?is=failed', 'workflows?find=4111', address, `${address}.json`, ...sql('workflows')],
      live: address, erase: () => eraseHere(page, address, 'erase'),
    });
  }
});
