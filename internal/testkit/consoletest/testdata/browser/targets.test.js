// An action changes exactly what its question has shown. One person has the question open while another changes the target.
import assert from 'node:assert/strict';
import { api, button, confirm, cue, freeze, newPage, scene, see, server, shoot, test, until } from './harness.js';

// The second actor.
const post = (path, body = '') => api(path, body);
const put = (path, value) => api(path, JSON.stringify(value), 'PUT');
const patch = (path, value) => api(path, JSON.stringify(value), 'PATCH');
const textOf = async (path) => (await fetch(`${server}/v1/${path}`)).text();
const has = async (path, text) => { const got = await textOf(path); assert.ok(got.includes(text), `${path} lacks ${text}: ${got}`); };
const awaitText = (path, text) => until(async () => (await textOf(path)).includes(text)).catch(() => has(path, text));
const lacks = async (path, text) => { const got = await textOf(path); assert.ok(!got.includes(text), `${path} has ${text}: ${got}`); };
const total = async (path) => (await api(path)).total ?? 0;
const awaitTotal = (path, count) => until(async () => await total(path) === count);

// Each sort of run has an input, and a text that its description has once it rests.
const sorts = {
  errand: ['errand', '', '"kind":"signal"'], sibyl: ['sibyl', '', '"kind":"signal"'],
  failed: ['order', '{"cents":1}', '"status":"failed"'], retrying: ['order', '{"cents":1,"abroad":true}', '"last_error"'], asking: ['order', '{"cents":90000}', '"kind":"promise"'],
};
const pathOf = (sort, id) => `workflows/${sorts[sort][0]}/${id}`;
async function start(sort, id) {
  await post(pathOf(sort, id), sorts[sort][1]);
  await awaitText(pathOf(sort, id), sorts[sort][2]);
}
async function replace(sort, id) {
  await post(`${pathOf(sort, id)}/restart?force=true`);
  await awaitText(pathOf(sort, id), sorts[sort][2]);
}
async function park(kind, key, ...inputs) {
  for (const input of inputs) await post(`entities/${kind}/${key}/${kind === 'latch' ? 'set' : 'push'}/send`, `"${input}"`);
  await awaitText(`parked?kind=${kind}&key=${key}`, inputs[0]);
}
async function bury(kind, key, input) {
  await park(kind, key, input);
  await post(`parked/${kind}/${key}/skip`);
}
async function publish(topic, subject) {
  const body = JSON.stringify({ specversion: '1.0', id: `${Math.random()}`, source: 'test', type: 'note', subject });
  assert.ok((await fetch(`${server}/v1/topics/${topic}`, { method: 'POST', body, headers: { 'Content-Type': 'application/cloudevents+json' } })).ok);
}
async function failingEndpoint(key) {
  await put(`feeds/notices/${key}/endpoints/default`, { url: scene.receiver, secret: `whsec_${'hush'.repeat(8)}` });
  for (const note of ['"a"', '"b"']) await post(`feeds/notices/${key}`, note);
  await awaitText(`feeds/notices/${key}/endpoints`, '"problem"');
}
const schedule = (id) => put(`schedules/errand/${id}`, { every: '1000h', overlap: 'wait' });

// The person in the browser.
const fill = (name, value) => (page) => page.locator(`[name="${name}"]:visible`).fill(value);
const unfold = (selector, then) => async (page) => { await page.locator(selector).first().click(); await then?.(page); };
const handler = (name, then) => unfold(`summary code:text-is("${name}")`, then);
const force = (page) => page.getByLabel('Restart even if').check();
const tick = (page, id) => page.getByLabel(`Choose ${id}`, { exact: true });
const questionOf = (page) => page.locator('#question');

async function ask(page, address, label, before) {
  await until(async () => { await page.goto(address); return await page.locator('button', { hasText: label }).count() > 0; }); // the overview may lag
  await before?.(page);
  await button(page, label).click();
  await page.locator('#question button.main').waitFor();
}
async function answer(page) {
  await Promise.all([page.waitForResponse((response) => new URL(response.url()).pathname.endsWith('/ui/do')), confirm(page)]);
}

// onRun is the entry of an action on the page of a run, which the second actor replaces. The new run must stay as it is.
function onRun(sort, label, more = {}) {
  const facts = async (id) => { const { run, status, paused, cancelling } = await api(pathOf(sort, id)); return { run, status, paused, cancelling }; };
  let replacement;
  return {
    prepare: async (id) => { await start(sort, id); await more.also?.(id); }, address: (id) => pathOf(sort, id), label, says: 'was replaced',
    change: async (id) => { await replace(sort, id); await more.also?.(id); replacement = await facts(id); },
    check: async (id) => assert.deepEqual(await facts(id), replacement), ...more,
  };
}

// onSwitch is the entry of a pause or a resume that the second actor has done already. It must not be undone.
const onSwitch = (verb, label, { prepare, address, path, state = path, paused = '"paused":true' }) => ({
  prepare: async (id) => { await prepare?.(id); await post(`${path(id)}/${verb === 'pause' ? 'resume' : 'pause'}`); },
  address, label, change: (id) => post(`${path(id)}/${verb}`), says: verb === 'pause' ? 'Paused' : 'Resumed',
  check: (id) => (verb === 'pause' ? has : lacks)(state(id), paused),
});
const ofSchedule = { prepare: schedule, address: () => 'schedules?name=errand', path: (id) => `schedules/errand/${id}` };
const ofQueue = { address: () => 'queues/carrier', path: () => 'queues/carrier' };
const ofSource = { address: () => 'sources/pays', path: () => 'sources/pays' };
const ofEndpoint = { prepare: failingEndpoint, address: (id) => `feeds/notices/${id}`, path: (id) => `feeds/notices/${id}/endpoints/default`,
  state: (id) => `feeds/notices/${id}/endpoints`, paused: '"state":"paused"' };

// onRecords is the entry of an action on all dead letters of a source, which gets another one.
const onRecords = (label) => {
  const ids = async () => (await api('sources/pays/letters')).letters.map(({ id }) => id);
  let later;
  return {
    prepare: () => until(async () => (await ids()).length > 0), address: ofSource.address, label, says: 'of source pays',
    change: async () => { const { length } = await ids(); await cue('add a bad record'); await until(async () => (await ids()).length > length); later = (await ids()).at(-1); },
    check: async () => assert.equal((await ids())[0], later),
  };
};

// onLetters is the entry of an action on the dead letters of a cause. The second actor sends one again, which is given up anew.
const onLetters = (label, says) => ({
  prepare: async (id) => { await bury('jammed', `${id}-a`, 'one'); await bury('jammed', `${id}-b`, 'two'); },
  address: () => 'stuck', label, says,
  change: async (id) => {
    await post(`bulk/dead-letters/redeliver?until=0s&key=${id}-b`);
    await awaitText(`parked?key=${id}-b`, 'two');
    await post(`parked/jammed/${id}-b/skip`);
  },
  check: async (id) => assert.deepEqual([await total(`dead-letters?key=${id}-a`), await total(`dead-letters?key=${id}-b`)], [0, 1]),
});

// The entries by their scene, subject and action. Each function gets the action's name as a key. The question opens
// at address with the button label, after before. Then the second actor makes the change. After within and the
// confirmation, the page says a text, and check passes.
const groups = [
  ['Targets', 'runs', {
    retry: {
      prepare: (id) => start('retrying', id), address: () => 'workflows?is=retrying', label: 'Try all now…',
      change: (id) => start('retrying', `${id}-later`), says: /attempts of 1 workflow\b/, check: () => awaitTotal('workflows?is=retrying', 2),
    },
    pause: onRun('errand', 'Pause…'),
    resume: onRun('errand', 'Resume…', { also: (id) => post(`workflows/errand/${id}/pause`) }),
    cancel: onRun('errand', 'Cancel…'),
    terminate: onRun('errand', 'Terminate…'),
    'erase-runs': onRun('errand', 'Erase…', { within: fill('typed', 'erase') }),
    restart: onRun('errand', 'Restart…', { within: force }),
    'restart-failed': onRun('failed', 'Restart where it failed…'),
    'restart-from': onRun('failed', 'Restart from here…'),
    'retry-step': onRun('retrying', 'Try now…'),
    'fail-step': onRun('retrying', 'Let it fail…'),
    signal: onRun('errand', 'Send agree…', { before: handler('agree') }),
    request: onRun('sibyl', 'Call inquire…', { before: handler('inquire', fill('in.input', '7')) }),
    resolve: onRun('asking', 'Answer…', { before: fill('json', 'true'), says: 'has no such promise' }),
    reject: onRun('asking', 'Reject…', { says: 'has no such promise' }),
    start: {
      address: () => 'workflows/new?name=lap', label: 'Start lap…', before: async (page) => { await fill('id', 'start')(page); await fill('in.input', '1')(page); },
      change: (id) => post(`workflows/lap/${id}`, '2'), says: 'conflict', check: (id) => has(`workflows/lap/${id}/steps`, '"input":2'),
    },
  }],
  ['Targets', 'entities and messages', {
    update: {
      address: (id) => `entities/till/${id}`, label: 'Call pay…', before: handler('pay', fill('in.input', '5')),
      change: (id) => post(`entities/till/${id}/pay`, '7'), says: 'Called pay', check: (id) => has(`entities/till/${id}`, '"Cents":12'),
    },
    delete: {
      prepare: (id) => post(`entities/till/${id}/pay`, '1'), address: (id) => `entities/till/${id}`, label: 'Delete…', within: fill('typed', 'delete'),
      change: (id) => post(`entities/till/${id}/pay`, '7'), says: 'has changed since version', check: (id) => has(`entities/till/${id}`, '"Cents":8'),
    },
    erase: {
      prepare: (id) => post(`entities/till/${id}/pay`, '1'), address: (id) => `entities/till/${id}`, label: 'Erase…', within: fill('typed', 'erase'),
      change: (id) => post(`entities/till/${id}%20/pay`, '7'), says: /Erased till\/erase\. Copies may remain in the runs.*topics.*feeds/, check: (id) => has(`entities/till/${id}%20`, '"Cents":7'),
    },
    unlock: {
      prepare: async (id) => { await post('workflows/visit/first', `"${id}"`); await awaitText('locks', 'first'); await post('workflows/visit/second', `"${id}"`); },
      address: (id) => `entities/desk/${id}`, label: 'Take the lock from first…', says: 'visit/first',
      change: async () => { await post('workflows/visit/first/signals/leave', '"bye"'); await awaitText('locks', 'second'); }, check: () => has('locks', 'second'),
    },
    'end-item': {
      prepare: async (id) => { for (const cents of ['1', '2']) await post(`entities/till/${id}/pay/send?delay=1h`, cents); },
      address: (id) => `waiting?key=${id}`, label: 'End…', says: 'nothing waits',
      change: async (id) => post(`waiting/till/${id}/${(await api(`waiting?key=${id}`)).waiting[0].id}/end`), check: async (id) => assert.equal(await total(`waiting?key=${id}`), 1),
    },
    unpark: {
      prepare: async (id) => { await post('bulk/dead-letters/discard?until=0s'); await park('jammed', id, 'one'); }, address: () => 'stuck', label: 'Try again…',
      change: async (id) => { await post(`parked/jammed/${id}/skip`); await park('jammed', id, 'two'); },
      says: /1 had changed since the question, and was left alone: jammed\/unpark\./, check: (id) => has(`parked?key=${id}`, 'two'),
    },
    skip: {
      prepare: (id) => park('jammed', id, 'one', 'two'), address: (id) => `entities/jammed/${id}`, label: 'Give up the message…',
      change: async (id) => { await post(`parked/jammed/${id}/skip`); await awaitText(`parked?key=${id}`, 'two'); },
      says: 'is gone', check: async (id) => assert.equal(await total(`dead-letters?key=${id}`), 1),
    },
  }],
  ['Targets', 'dead letters that are sent again', { redeliver: onLetters('Send 2 again…', /Sent 1 message again\.\s+1 had changed.*left alone: jammed/) }],
  ['Targets', 'dead letters that are discarded', { discard: onLetters('Discard 2…', /Discarded 1 message\.\s+1 had changed.*left alone: jammed/) }],
  ['Targets', 'schedules and queues', {
    'run-schedule': {
      ...ofSchedule, label: 'Run now…', change: (id) => post(`schedules/errand/${id}/run`),
      says: /The run of errand\/run-schedule waits for the end of/, check: async (id) => assert.equal(await total(`workflows?name=errand&schedule=${id}`), 1),
    },
    'drop-times': {
      address: ofSchedule.address, label: 'Drop waiting…', says: 'Dropped the waiting times of errand/run-schedule',
      change: async (id) => { await schedule(id); await post(`schedules/errand/${id}/run`); await post(`schedules/errand/${id}/run`); },
      check: (id) => has(`schedules/errand/${id}`, '"waiting":1'),
    },
    'resume-schedule': onSwitch('resume', 'Resume…', ofSchedule),
    'pause-schedule': onSwitch('pause', 'Pause…', { ...ofSchedule, prepare: undefined, path: () => 'schedules/errand/drop-times' }),
    'pause-queue': onSwitch('pause', 'Pause the queue…', ofQueue),
    'resume-queue': onSwitch('resume', 'Resume the queue…', ofQueue),
    'set-limits': {
      address: () => 'queues/carrier?key=acme', label: 'Set limits of this key…', before: unfold('.limits summary', fill('concurrency', '2')),
      change: () => patch('queues/carrier/keys/acme', { backlog: 9 }), says: 'Set limits', check: () => has('queues/carrier/keys/acme', '"backlog":9'),
    },
    'reset-limits': {
      address: () => 'queues/carrier?key=acme', label: 'Reset this key…',
      change: () => patch('queues/carrier/keys/other', { backlog: 9 }), says: 'Reset the limits', check: () => has('queues/carrier/keys/other', '"backlog":9'),
    },
    revoke: {
      prepare: async () => { await post('workflows/import/first', '"acme"'); await awaitText('queues/imports/permits', 'first'); await post('workflows/import/second', '"acme"'); },
      address: () => 'queues/imports', label: 'Revoke…', says: /permit/,
      change: async () => { await post('workflows/import/first/terminate'); await awaitText('queues/imports/permits', 'second'); }, check: () => has('queues/imports/permits', 'second'),
    },
  }],
  ['Targets', 'sources, sinks and topics', {
    'pause-connection': onSwitch('pause', 'Pause the source…', { ...ofSource, prepare: () => put('sources/pays', { from: 'main/pays', to: 'entity/till/pay' }) }),
    'resume-connection': onSwitch('resume', 'Resume the source…', ofSource),
    'discard-record': onRecords('Discard all…'),
    'redeliver-record': onRecords('Send all again…'),
    'skip-refused': {
      prepare: async () => { await put('sinks/paid', { from: 'topic/paid', to: 'main/paid' }); await publish('paid', 'a'); await publish('paid', 'b'); await awaitText('sinks/paid', 'refuses event 0'); },
      address: () => 'sinks/paid', label: 'Skip the event…', says: 'has moved on',
      change: async () => { await until(() => post('sinks/paid/skip?event=0').catch(() => false)); await awaitText('sinks/paid', 'refuses event 1'); }, check: () => has('sinks/paid', '"next":1'),
    },
    seek: {
      address: () => 'sinks/paid', label: 'Move the sink…', before: unfold('.seek summary', fill('to', 'newest')),
      change: () => post('sinks/paid/pause'), says: 'Moved sink paid to newest', check: () => has('sinks/paid', '"paused":true'),
    },
    'skip-event': {
      prepare: async () => { await put('topics/notes/subscriptions/s', { url: scene.receiver }); await publish('notes', 'a'); await publish('notes', 'b'); await awaitText('topics/notes', '"problem"'); },
      address: () => 'topics/notes', label: 'Skip the event…', says: 'has moved on from event 0',
      change: async () => { await post('topics/notes/subscriptions/s/skip?event=0'); await awaitText('topics/notes', '"problem"'); },
      check: async () => assert.equal((await api('topics/notes')).subscriptions[0].next, 1),
    },
    'erase-events': {
      address: () => 'topics/notes?subject=b', label: 'Erase this subject…', within: fill('typed', 'erase'),
      change: () => publish('notes', 'bb'), says: 'Erased the events of b', check: () => has('topics/notes/events', '"bb"'),
    },
    'set-age': {
      address: () => 'topics/notes', label: 'Set the age…', before: unfold('details:has([name=age]) > summary', fill('age', '48h')),
      change: () => put('topics/notes/settings', { max_age: '1h' }), says: 'to 48h', check: () => has('topics/notes', '"max_age":"2d"'),
    },
  }],
  ['Targets', 'endpoints', {
    'pause-endpoint': onSwitch('pause', 'Pause…', ofEndpoint),
    'resume-endpoint': onSwitch('resume', 'Resume…', ofEndpoint),
    'skip-entry': {
      ...ofEndpoint, label: 'Skip the entry…', says: 'has moved on',
      change: async (id) => { await post(`${ofEndpoint.path(id)}/skip`); await awaitText(ofEndpoint.state(id), '"problem"'); }, check: (id) => has(ofEndpoint.state(id), '"lag":1'),
    },
    'replay-endpoint': {
      ...ofEndpoint, label: 'Replay…', before: unfold('details:has([name=after]) > summary'),
      change: (id) => post(`${ofEndpoint.path(id)}/skip`), says: 'Replayed endpoint default', check: (id) => has(ofEndpoint.state(id), '"lag":2'),
    },
    'remove-endpoint': {
      ...ofEndpoint, label: 'Remove…', says: 'Removed endpoint default',
      change: (id) => put(`feeds/notices/${id}/endpoints/added`, { url: scene.receiver, secret: `whsec_${'hush'.repeat(8)}` }), check: (id) => has(ofEndpoint.state(id), '"added"'),
    },
  }],
  ['Unfit', 'runs that do not fit the code', { accept: onRun('errand', 'Accept…', { prepare: undefined }) }],
  ['Restored', 'held data', {
    activate: {
      address: () => '', label: 'Activate…', within: fill('typed', 'activate'), says: /Activated the restored data|is not held/,
      change: async () => { await post('activate'); await post('entities/till/a/pay', '7'); }, check: () => has('entities/till/a', '"Cents":7'),
    },
  }],
  ['Services', 'invocations', {
    'resume-latest': {
      prepare: () => awaitTotal('workflows?is=paused', 1), address: () => 'workflows?is=paused', label: 'Resume on the newest deployment…',
      before: (page) => page.locator('[data-all]').check(), says: 'was replaced',
      change: async () => {
        const [{ id, run }] = (await api('workflows?is=paused')).workflows;
        await post(`workflows/invocation/${id}/restart?force=true`);
        await until(async () => (await api('workflows?is=paused')).workflows.some((listed) => listed.run !== run));
      },
      check: async () => assert.equal(await total('workflows?is=paused'), 1),
    },
  }],
];

test('Targets', 'each action has an entry with a second actor', () => {
  assert.deepEqual(groups.flatMap(([, , entries]) => Object.keys(entries)).sort(), scene.actions);
});

for (const [sceneName, subject, entries] of groups) {
  test(sceneName, `confirmations change nothing unshown in ${subject}`, async () => {
    const page = await newPage({ refusals: true });
    await freeze(page);
    for (const [name, entry] of Object.entries(entries)) {
      console.log(name);
      await entry.prepare?.(name);
      await ask(page, entry.address(name), entry.label, entry.before);
      assert.equal(await questionOf(page).locator('[name=do]').inputValue(), `${name}.shown`);
      await entry.change(name);
      await entry.within?.(page);
      await answer(page);
      await see(page, entry.says);
      await entry.check(name);
    }
  });
}

test('Targets', 'Back does not move the ticks to other runs', async () => {
  const page = await newPage();
  for (const id of ['a', 'b', 'c']) await start('asking', id);
  await page.goto('workflows?is=awaiting');
  await tick(page, 'c').check();
  await tick(page, 'b').check();
  await page.getByRole('link', { name: 'b', exact: true }).click();
  await see(page, 'It waits for an answer');
  await start('asking', 'd');
  await page.goBack();
  await tick(page, 'a').waitFor();
  const ticked = await page.locator('[name=target]:checked').evaluateAll((boxes) => boxes.map((box) => box.value).join());
  assert.ok(['', 'order/c,order/b'].includes(ticked), `the ticks are at ${ticked}`);
});

test('Targets', 'all that match are the runs that were counted, and unticking spares one', async () => {
  const page = await newPage(), all = page.locator('[name=all]');
  const pause = (...ids) => Promise.all(ids.map((id) => post(`workflows/errand/${id}/pause`)));
  for (const id of ['old', 'a', 'b', 'c']) await start('errand', id);
  await pause('a', 'b', 'c');
  await ask(page, 'workflows?is=paused', 'Terminate…', async () => { await tick(page, 'a').check(); await all.check(); });
  await see(page, 'Terminate 3 workflows?');
  assert.match(await page.locator('#shown').innerText(), /is=paused.*errand\/a.*errand\/b.*errand\/c/s);
  await shoot(page, 'all-that-match');
  await pause('old');
  await confirm(page);
  await see(page, 'Terminated 3 workflows');
  await has('workflows/errand/old', '"status":"running"');

  for (const id of ['d', 'e']) await start('errand', id);
  await pause('d', 'e');
  await ask(page, 'workflows?is=paused', 'Terminate…', async () => { await tick(page, 'd').check(); await all.check(); await tick(page, 'e').uncheck(); });
  await confirm(page);
  await see(page, 'Terminated 2 workflows');
  assert.deepEqual((await api('workflows?is=paused')).workflows.map(({ id }) => id), ['e']);
});

test('Targets', 'a question counts only the runs that take the action', async () => {
  const page = await newPage();
  for (const id of ['a', 'b', 'c']) await start('errand', id);
  await post('workflows/errand/c/signals/agree', 'true');
  await awaitText('workflows/errand/c', 'completed');
  for (const [label, outcome, boxes] of [['Pause…', 'Paused 2 workflows.', ['[data-all]']], ['Resume…', 'Resumed 2 workflows.', ['[data-all]', '[name=all]']]]) {
    await ask(page, 'workflows?name=errand', label, async () => { for (const box of boxes) await page.locator(box).check(); });
    await see(page, `${label.slice(0, -1)} 2 workflows?`);
    await see(page, /Left out: .*errand\/c has ended/);
    await shoot(page, `left-out-${boxes.length}`);
    await confirm(page);
    await see(page, outcome);
  }
});

test('Targets', 'a late restart from the list names the payment, and does not pay again', async () => {
  const page = await newPage({ refusals: true });
  await start('failed', 'o');
  await ask(page, 'workflows?is=failed', 'Restart from the beginning…', () => tick(page, 'o').check());
  assert.match(await page.locator('#repeats').innerText(), /pay.*pack/);
  assert.equal(await page.locator(':focus').getAttribute('name'), 'reason');
  await shoot(page, 'restart');

  await see(page, 'order/o, 1st run: failed');
  await post('entities/printer/labels/refill', '{}');
  await post('workflows/order/o/restart?from=failed');
  await awaitText('workflows/order/o', 'completed');
  await force(page);
  await confirm(page);
  await see(page, 'this run of order/o was replaced');
  assert.doesNotMatch(await page.locator('main').innerText(), /run \d/);
  assert.equal(await page.locator('main button').count(), 0);
  await shoot(page, 'replaced');
  await page.getByRole('link', { name: 'Show the present run' }).click();
  await see(page, '2nd run');
  await has('entities/till/front', '"Payments":1');
});

test('Targets', 'ticked dead letters are sent again oldest first', async () => {
  const page = await newPage();
  for (const value of ['first', 'second', 'third']) await bury('latch', 'a', value);
  await cue('mend');
  await until(async () => { await page.goto('stuck'); return await page.locator('[name=target]').count() === 3; });
  await ask(page, 'stuck', 'Send again…', () => page.locator('[data-all]').check());
  assert.match(await page.locator('#shown').innerText(), /first.*second.*third/s);
  await confirm(page);
  await see(page, 'Sent 3 messages again');
  await awaitTotal('waiting?kind=latch', 0);
  await has('entities/latch/a', 'third');
});

test('Targets', 'Run now shows its input, and refuses another one', async () => {
  const page = await newPage({ refusals: true }), store = (article) => put('schedules/order/s', { every: '1000h', input: { article, cents: 1 } });
  await store('rope');
  await ask(page, 'schedules?name=order', 'Run now…');
  assert.match(await questionOf(page).innerText(), /order\/s has this input:.*rope/s);
  await shoot(page, 'run-now');
  await store('tent');
  await confirm(page);
  await see(page, 'the input of order/s has changed since the question');
  assert.equal(await total('workflows?name=order'), 0);

  await ask(page, 'schedules?name=order', 'Run now…');
  assert.match(await questionOf(page).innerText(), /tent/);
  await confirm(page);
  await see(page, 'Started a run of order/s');
  await awaitText('workflows?name=order', 'tent');
});

test('Targets', 'the link of a schedule lists only its own runs', async () => {
  const page = await newPage();
  for (const id of ['acme', 'big-acme']) { await schedule(id); await post(`schedules/errand/${id}/run`); }
  await awaitTotal('workflows?name=errand', 2);
  await page.goto('schedules?name=errand');
  await page.locator('a[href$="schedule=acme"]').first().click();
  await see(page, 'Only runs of the schedule acme');
  assert.deepEqual((await page.locator('a[data-row]').allInnerTexts()).map((id) => id.split('@')[0]), ['acme']);
});

test('Services', 'the link of a schedule of a service lists only its own invocations, and acts only on those', async () => {
  const page = await newPage(), path = (id) => `schedules/service%2FBox%2Fadd/${id}`;
  for (const id of ['acme', 'big-acme']) { await put(path(id), { every: '1000h', input: 'from acme@home' }); await post(`${path(id)}/run`); }
  await awaitTotal('workflows?is=paused', 3);
  const { last_run: own } = await api(path('acme'));
  await page.goto('schedules');
  await page.getByRole('link', { name: 'acme', exact: true }).click();
  await see(page, 'Only runs of the schedule acme');
  await Promise.all([page.waitForEvent('load'), button(page, 'Filter').click()]);
  await see(page, /^Paused\s*1$/);
  assert.deepEqual(await page.locator('[name=target]').evaluateAll((boxes) => boxes.map((box) => box.value)), [`invocation/${own}`]);
  await shoot(page, 'schedule-of-a-service');

  await page.locator('[data-all]').check();
  await page.locator('[name=all]').check();
  await button(page, 'Resume on the newest').click();
  await see(page, 'Resume 1 workflow on the newest deployment?');
  await page.keyboard.press('Escape');
  await button(page, 'Terminate…').click();
  await confirm(page);
  await see(page, 'Terminated 1 workflow.');
  await page.getByRole('link', { name: 'Show all' }).click();
  await see(page, /^Paused\s*2$/);
});

test('Targets', 'Run now says that it waits, also for a schedule that skips', async () => {
  const page = await newPage();
  await put('schedules/errand/s', { every: '1000h', overlap: 'skip' });
  await post('schedules/errand/s/run');
  await ask(page, 'schedules?name=errand', 'Run now…');
  await confirm(page);
  await see(page, 'The run of errand/s waits for the end of');
  assert.equal(await total('workflows?name=errand'), 1);
});

test('Targets', 'an outcome names the runs that it has left alone', async () => {
  const page = await newPage();
  for (const id of ['a', 'b', 'c']) { await start('errand', id); await post(`workflows/errand/${id}/pause`); }
  await ask(page, 'workflows?is=paused', 'Terminate…', async () => { await tick(page, 'a').check(); await page.locator('[name=all]').check(); });
  await post('workflows/errand/a/resume');
  await replace('errand', 'c');
  await confirm(page);
  assert.match(await page.locator('#outcome').innerText(), /Terminated 1 workflow\.\s+2 had changed since the question, and were left alone: errand\/a, errand\/c\./);
  await shoot(page, 'left-alone');
});

test('Targets', 'the late answer of an earlier button does not replace the open question', async () => {
  const page = await newPage();
  await start('errand', 'a');
  await page.goto('workflows/errand/a');
  const held = new Promise((resolve) => { page.route(/do=terminate/, resolve); });
  await page.evaluate(() => {
    const { text } = Response.prototype;
    Response.prototype.text = async function read() { const html = await text.call(this); setTimeout(() => { window.lastRead = this.url; }); return html; };
  });
  await button(page, 'Terminate…').click();
  await button(page, 'Pause…').click();
  await see(page, 'Pause errand/a?');
  await (await held).continue();
  await page.waitForFunction(() => window.lastRead?.includes('do=terminate'));
  assert.equal(await questionOf(page).locator('h1').innerText(), 'Pause errand/a?');
});

test('Targets', 'a search goes only to the exact key', async () => {
  const page = await newPage(), search = (text) => page.goto(`goto?q=${encodeURIComponent(text)}`);
  for (const key of ['anna', 'order%2F17', 'eve', 'eve%20']) await post(`entities/till/${key}/pay`, '1');
  await search('ann');
  await see(page, 'was not found');
  for (const [text, key] of [['order/17', 'order%2F17'], ['eve', 'eve'], ['eve ', 'eve%20'], [' anna ', 'anna']]) {
    await search(text);
    assert.ok(page.url().endsWith(`/entities/till/${key}`), `${text} leads to ${page.url()}`);
  }
});

test('Targets', 'keys that differ look different, and need different confirmations', async () => {
  const page = await newPage({ refusals: true }), edge = 'k'.repeat(30);
  for (const key of ['eve', 'eve%20', `${edge}1${edge}`, `${edge}2${edge}`]) await post(`entities/till/${key}/pay`, '1');
  await page.goto('entities/till');
  assert.equal(new Set(await page.locator('a[data-row]').allInnerTexts()).size, 4);
  const questions = new Set();
  for (const middle of [1, 2]) {
    await ask(page, `entities/till/${edge}${middle}${edge}`, 'Erase…');
    questions.add(await questionOf(page).locator('h1').innerText());
  }
  assert.equal(questions.size, 2);

  await ask(page, 'entities/till/eve%20', 'Erase…');
  await see(page, 'Erase till/"eve "?');
  await fill('typed', 'eve')(page);
  await confirm(page);
  await see(page, 'you typed "eve"');
  await has('entities/till/eve%20', '"Cents":1');
});

test('Targets', 'a busy entity is deleted with the option', async () => {
  const page = await newPage();
  await post('entities/till/a/pay', '1');
  await ask(page, 'entities/till/a', 'Delete…');
  await see(page, /till\/a, version \d+, Cents: 1/);
  await shoot(page, 'delete');
  await post('entities/till/a/pay', '1');
  await page.getByLabel('Also if it changes').check();
  await fill('typed', 'a')(page);
  await confirm(page);
  await see(page, 'Deleted till/a');
});

test('Targets', 'the erasure of a mistyped key says that nothing is stored', async () => {
  const page = await newPage();
  await post('feeds/notices/ada', '"note"');
  await ask(page, 'feeds/notices/Ada', 'Erase…');
  await fill('typed', 'Ada')(page);
  await confirm(page);
  await see(page, 'Nothing is stored about key Ada of feed notices');
  assert.doesNotMatch(await page.locator('#outcome').innerText(), /Erased/);
});

test('Targets', 'the question of End names the work and its own effect', async () => {
  const page = await newPage();
  await start('retrying', 'o');
  await ask(page, 'waiting?key=o', 'End…');
  const text = await questionOf(page).innerText();
  assert.match(text, /The activity fails.*order\/o: activity book-flight/s);
  assert.doesNotMatch(text, /terminated/);
});
