// When a client joins its fleet's next cluster. The conformance suite tests the whole move.

import assert from 'node:assert/strict';

import { now } from '../src/clock.js';
import { Cluster } from '../src/cluster.js';
import { Holds } from '../src/holds.js';
import test from './timed.js';

const NEW = { cluster: 'new', fleet: '"billing"' };
const REFUSAL = { status: 'wrong_cluster', error: 'this is another cluster' };

/** Returns a client's view of a fleet whose only endpoint has since led to a node. */
function restartedAs(greeting) {
  const endpoint = { address: '10.0.0.1:7600', host: '10.0.0.1', port: 7600 };
  const address = { label: endpoint.address, endpoint, ip: endpoint.host };
  const cluster = new Cluster({ addresses: () => [address] }, undefined);
  cluster.id = 'old';
  cluster.fleet.record({ address, greeting: { ...NEW, cluster: 'old' } });
  cluster.fleet.record({ address, greeting });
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
