// What the tests of finding and reading share.
import assert from 'node:assert/strict';
import { server } from './harness.js';

// repeat calls a function with each number below count, some at a time.
export async function repeat(count, act) {
  const atOnce = 10;
  for (let first = 0; first < count; first += atOnce) {
    await Promise.all(Array.from({ length: Math.min(atOnce, count - first) }, (_, n) => act(first + n)));
  }
}

export async function publish(topic, subject, data) {
  const body = JSON.stringify({ specversion: '1.0', id: crypto.randomUUID(), source: 'test', type: 'billed', subject, data });
  const answer = await fetch(`${server}/v1/topics/${topic}`, { method: 'POST', body, headers: { 'Content-Type': 'application/cloudevents+json' } });
  assert.ok(answer.ok, await answer.text());
}
