// When a client joins its fleet's next cluster. The conformance suite tests the whole move.

import assert from 'node:assert/strict';

import { now } from '../src/clock.js';
import { Cluster } from '../src/cluster.js';
import { Holds } from '../src/holds.js';
import test from './timed.js';

const NEW = { cluster: 'new', fleet: '"billing"' };
const OLD = { ...NEW, cluster: 'old' };
const REFUSAL = { status: 'wrong_cluster', error: 'this is another cluster' };

const [FIRST, SECOND] = ['10.0.0.1', '10.0.0.2'].map(ip => {
  const endpoint = { address: `${ip}:7600`, host: ip, port: 7600 };
  return { label: endpoint.address, endpoint, ip };
});
const UNRESOLVED = { ...FIRST, label: 'name:7600', ip: '', unresolved: { status: 'retry' } };

/** Returns a client's view of a fleet whose endpoints have since led to these nodes. */
function restartedAs(greeting, second = greeting) {
  const cluster = new Cluster({ addresses: () => [FIRST, SECOND, UNRESOLVED] }, undefined);
  cluster.id = 'old';
  cluster.fleet.record({ address: FIRST, greeting: OLD });
  cluster.fleet.record({ address: FIRST, greeting });
  cluster.fleet.record({ address: SECOND, greeting: second });
  const events = [];
  const holds = new Holds(3_600_000, () => {});
  cluster.fleet.sessions.add({ holds, receive: ({ event }) => events.push(event) });
  return { cluster, holds, events };
}

test('joining ends the sessions', () => {
  const { cluster, events } = restartedAs(NEW);
  assert.equal(cluster.fleet.refused(NEW, REFUSAL), undefined);
  assert.deepEqual([cluster.id, events], ['new', ['ended']]);
});

// fault:javascript-joins-on-old-failures
test('a silent endpoint only delays', t => {
  let time = performance.now();
  t.mock.method(performance, 'now', () => time);
  const { cluster } = restartedAs(NEW, {});
  assert.match(cluster.fleet.refused(NEW, REFUSAL)?.error ?? '', /yet to respond/);
  time += 3001;
  cluster.fleet.record({ address: SECOND, greeting: {} });
  assert.equal(cluster.fleet.refused(NEW, REFUSAL), undefined);
});

// fault:javascript-joins-beside-the-old-cluster
test('an endpoint in the old cluster keeps the client out', () => {
  const { cluster } = restartedAs(NEW, OLD);
  assert.match(cluster.fleet.refused(NEW, REFUSAL)?.error ?? '', /belongs to cluster old/);
});

// fault:javascript-joins-under-own-grants
test('a valid lease makes the refusal temporary', () => {
  const { cluster, holds } = restartedAs(NEW);
  holds.credit(now(), 0);
  assert.match(cluster.fleet.refused(NEW, REFUSAL)?.error ?? '', /its lease/);
  assert.equal(cluster.id, 'old');
});

test('so does a node that had no cluster yet', () => {
  const starting = { fleet: NEW.fleet };
  assert.equal(restartedAs(starting).cluster.fleet.refused(starting, REFUSAL)?.status, 'retry');
});

// fault:javascript-joins-another-fleet
test("another fleet's refusal is final", () => {
  const other = { ...NEW, fleet: '"shipping"' };
  assert.equal(restartedAs(other).cluster.fleet.refused(other, REFUSAL), REFUSAL);
});
