// Pages follow the data.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import { api, newPage, see, server, test } from './harness.js';

test('Shop', 'a page says when its connection is cut, and catches up', async () => {
  let sockets = [], cut = false;
  const proxy = net.createServer((socket) => {
    if (cut) return socket.destroy();
    const upstream = net.connect(new URL(server).port, '127.0.0.1').on('error', () => {});
    socket.on('error', () => {}).pipe(upstream).pipe(socket);
    sockets.push(socket, upstream);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const page = await newPage({ refusals: true });
  await api('entities/till/live/pay', '1');
  await page.goto(`http://127.0.0.1:${proxy.address().port}${new URL(server).pathname}/ui/entities/till/live`);
  await see(page, /^Live$/);
  await page.getByText('All as JSON').focus();
  await api('entities/till/live/pay', '10');
  await see(page, 'Cents 1 11');
  assert.equal(await page.getByText('Cents: 11').count(), 0, 'the part with the focus was replaced');
  await page.locator('h1').click();
  await see(page, 'Cents: 11');
  cut = true;
  sockets.forEach((socket) => socket.destroy());
  await see(page, 'The server cannot be reached');
  await api('entities/till/live/pay', '100');
  cut = false;
  await see(page, 'Cents: 111');
  await see(page, /^Live$/);
});
