// Which node a link uses, on a network whose connections the test completes by hand.
import assert from 'node:assert/strict';
import { Cluster } from '../src/cluster.js';
import { Link } from '../src/link.js';
import { parseUpgradeResponse } from '../src/upgrade.js';
import test from './timed.js';
import { until } from './world.js';

/** Returns a link that is ready on the first of three nodes. Its timeout is 1 s. */
function start(t) {
  const dials = [];
  const connect = ({ address }, handler) => {
    const connection = { ...handler, address, lines: [], isOpen: true };
    connection.write = line => connection.lines.push(line);
    connection.destroy = () => Object.assign(connection, { isOpen: false });
    dials.push(connection);
    return connection;
  };
  const endpoints = ['a', 'b', 'c'].map(address => ({ address }));
  const session = { awakeTime: 0, openLine: () => 'open', receive: () => link.responded(0) };
  const link = new Link(new Cluster({ endpoints, connect }, 'c1'), 6000, session);
  t.after(() => link.close());
  dials[0].upgraded('c1');
  link.isReady = true;
  return { link, session, dials };
}

async function startOverdue(t) {
  const { link, session, dials } = start(t);
  session.awakeTime = 1500;
  link.checkTimeout(0);
  await until(() => dials[1]);
  return { link, slow: dials[0], next: dials[1] };
}

test('a slow connection stays if it responds before the next is established', async t => {
  const { link, slow, next } = await startOverdue(t);
  link.write('during');
  slow.receive({ id: 1, status: 'ok' });
  link.write('after');
  assert.deepEqual(slow.lines, ['open', 'during', 'after']);
  assert.deepEqual([slow.isOpen, next.isOpen], [true, false]);
});

test('a silent connection ends when the next is established', async t => {
  const { link, slow, next } = await startOverdue(t);
  next.upgraded('c1');
  assert.deepEqual([slow.isOpen, link.isReady, next.lines], [false, false, ['open']]);
});

test("a link moves to its own cluster's leader, and works until it is connected", async t => {
  const { link, dials } = start(t);
  const { leads } = parseUpgradeResponse('HTTP/1.1 101 OK\r\nLockd-Leader: true\r\n\r\n');
  const search = link.seekLeader();
  dials[1].upgraded('other', leads);
  await new Promise(setImmediate);
  dials[2].upgraded('c1', leads);
  await search;
  await link.seekLeader(); // too soon for another search
  dials[0].receive({ id: 1, status: 'ok' });
  link.write('during');
  assert.deepEqual([dials[0].isOpen, dials[0].lines], [true, ['open', 'during']]);
  dials[3].upgraded('c1', leads);
  const open = dials.filter(({ isOpen }) => isOpen).map(({ address }) => address);
  assert.deepEqual([open, dials.length], [['c'], 4]);
});
