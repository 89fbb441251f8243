// Which node a link uses, in virtual time, on a network whose nodes the test describes.
import assert from 'node:assert/strict';
import { Cluster } from '../src/cluster.js';
import { Link } from '../src/link.js';
import { Resolver } from '../src/resolver.js';
import { dns } from '../src/runtime.js';
import { VirtualTime } from './script.js';
import test from './timed.js';

const REFUSED = { status: 'retry', error: 'refused' };
const EXHAUSTED = { status: 'retry', error: 'too many open files', cause: { code: 'EMFILE' } };
const FORBIDDEN = { status: 'forbidden', error: 'denied' };

/** A link with a timeout of 1 s. Its endpoint is one name, which has an address for each node. */
class World {
  /** By address: a role, a greeting with a delay, a failure, or nothing for a silent node. */
  nodes;
  dials = [];
  lookupDelay = 0;
  lookupError;
  lookups = 0;
  /** When the oldest request without a response was written. */
  oldest = Infinity;
  awakeTime = 0;
  rejections = [];
  descriptors = Infinity;

  constructor(t, nodes) {
    this.nodes = nodes;
    this.time = new VirtualTime(t);
    this.time.replace(Math, 'random', () => 0.5);
    this.time.replace(dns, 'lookup', (_host, _options, done) => {
      const answers = Object.keys(this.nodes).map(address => ({ address }));
      this.lookups++;
      this.time.after(this.lookupDelay, () => done(this.lookupError, answers));
    });
  }

  static async start(t, nodes) {
    const world = new World(t, nodes);
    world.connect();
    await world.pass(700);
    return world;
  }

  connect(hosts = ['lockd'], cluster = undefined) {
    const resolver = new Resolver(hosts.map(host => ({ address: `${host}:1`, host, port: 1 })));
    this.resolver = resolver;
    const network = {
      get isResolving() {
        return resolver.isPending;
      },
      addresses: () => resolver.addresses(),
      startRound: onAnswer => {
        resolver.refresh(onAnswer);
        return (address, handler) => this.#dial(address, handler);
      },
    };
    this.cluster = new Cluster(network, cluster);
    this.link = new Link(this.cluster, 6000, this);
    this.time.every(50, () => {
      this.awakeTime += 50;
      this.link.tick(this.oldest);
    });
  }

  pass(ms) {
    return this.time.pass(ms);
  }

  /** The open connection that has the session. */
  get current() {
    return this.dials.find(({ isOpen, lines }) => isOpen && lines.length > 0);
  }

  /** The addresses of all open connections. */
  get open() {
    return this.dials.filter(({ isOpen }) => isOpen).map(({ ip }) => ip);
  }

  /** Leaves a request without a response until the link has noticed. */
  async hang() {
    const written = this.awakeTime;
    this.oldest = written;
    await this.pass(1100);
    this.oldest = Infinity;
    return written;
  }

  openLine() {
    return 'open';
  }

  receive() {
    this.cluster.wasReached = true;
    this.link.isReady = true;
  }

  rejected({ status }) {
    this.rejections.push(status);
  }

  #dial({ ip }, handler) {
    const isOpen = this.open.length < this.descriptors;
    const described = isOpen ? this.nodes[ip] : EXHAUSTED;
    const node = typeof described === 'string' ? { role: described } : described;
    const dial = { ...handler, ip, lines: [], isOpen };
    const fail = failure => handler.receive({ event: 'error', ...failure });
    dial.destroy = () => Object.assign(dial, { isOpen: false });
    dial.write = line => {
      dial.lines.push(line);
      if (line === 'open' && !node.isMute) {
        this.time.after(0, () => (node.open ? fail(node.open) : dial.receive({ event: 'opened' })));
      }
    };
    if (node) {
      const upgrade = () => handler.upgraded({ cluster: 'c1', ...node });
      this.time.after(node.delay ?? 0, node.status ? () => fail(node) : upgrade);
    }
    this.dials.push(dial);
    return dial;
  }
}

for (const [want, nodes] of [
  ['b', { a: 'follower', b: { role: 'leader', delay: 300 }, c: undefined }],
  ['b', { a: 'draining', b: 'an unknown role', c: 'leaderless' }],
  ['b', { a: 'leaderless', b: 'draining', c: REFUSED }],
  ['a', { b: { role: 'leader', cluster: 'c2' }, a: { role: 'follower', delay: 300 } }],
]) {
  test(`the first round picks ${want} from ${JSON.stringify(nodes)}`, async t => {
    t.mock.method(process, 'emitWarning', () => {});
    assert.deepEqual((await World.start(t, nodes)).open, [want]);
  });
}

test('a role that changes during a round counts', async t => {
  const world = new World(t, { a: 'leader', b: { role: 'follower', delay: 300 } });
  world.connect();
  await world.pass(100);
  world.dials[0].receive({ event: 'role', role: 'draining' });
  await world.pass(300);
  assert.deepEqual(world.open, ['b']);
});

for (const [cluster, want] of [
  [undefined, ['a', 'b']],
  ['c1', ['a']],
]) {
  test(`the first round for the cluster ${cluster} starts with dials to ${want}`, async t => {
    const world = new World(t, { a: undefined, b: undefined });
    world.connect(['lockd'], cluster);
    await world.pass(10);
    assert.deepEqual(world.open, want);
  });
}

test('a client leaves a silent leader for another address of the same name', async t => {
  const world = await World.start(t, { a: 'leader', b: 'follower' });
  await world.hang(); // it still upgrades, and calls itself the leader
  assert.deepEqual(world.open, ['b']);
});

for (const [role, want] of [
  ['follower', 'a'],
  ['leader', 'b'],
]) {
  test(`before the timeout, a client of a silent leader and a ${role} uses ${want}`, async t => {
    const world = await World.start(t, { a: 'leader', b: 'follower' });
    world.nodes = { a: undefined, b: role };
    world.oldest = world.awakeTime;
    await world.pass(990);
    assert.deepEqual(world.open, [want]);
  });
}

test('a slow leader with two addresses costs one move', async t => {
  const world = await World.start(t, { a: 'leader', b: 'leader' });
  const before = world.dials.length;
  const slowRequest = async () => {
    world.oldest = world.awakeTime;
    await world.pass(950);
    world.link.responded(world.oldest);
    world.oldest = Infinity;
  };
  for (let i = 0; i < 40; i++) {
    await slowRequest();
  }
  assert.equal(world.dials.length, before + 1);
  await world.pass(20_000);
  await slowRequest();
  assert.equal(world.dials.length, before + 2);
});

test('if all nodes are suspects, each gets its turn', async t => {
  const world = await World.start(t, { a: 'leader', b: 'follower' });
  const visited = [];
  for (let i = 0; i < 4; i++) {
    world.current.receive({ event: 'error', ...REFUSED });
    await world.pass(300);
    visited.push(...world.open);
  }
  assert.deepEqual(visited, ['b', 'a', 'b', 'a']);
});

test('a slow connection stays if it responds before the next is established', async t => {
  const world = await World.start(t, { a: 'leader', b: { role: 'follower', delay: 900 } });
  world.nodes.a = undefined;
  const written = await world.hang();
  world.link.write('during');
  world.link.responded(written);
  await world.pass(2000);
  assert.deepEqual([world.open, world.current.lines], [['a'], ['open', 'during']]);
});

test('an address in front of a hung node is dialed again before the deadline', async t => {
  const world = await World.start(t, { a: 'leader' });
  world.nodes.a = undefined;
  world.current.receive({ event: 'error', ...REFUSED });
  world.nodes.a = 'leader';
  await world.pass(1000);
  assert.deepEqual([world.open, world.link.isReady], [['a'], true]);
});

test('deadlines grow until a slow node connects, with few dials pending', async t => {
  const world = await World.start(t, { a: { role: 'leader', delay: 12_000 }, b: REFUSED });
  await world.pass(25_000);
  assert.deepEqual(world.open, ['a', 'a', 'a', 'a']);
  await world.pass(5000);
  assert.deepEqual([world.open, world.link.isReady], [['a'], true]);
});

test('a new session keeps the deadline that its predecessor has reached', async t => {
  const world = await World.start(t, { a: 'leader' });
  world.nodes.a = { role: 'leader', delay: 3000 };
  world.current.receive({ event: 'error', ...REFUSED });
  await world.pass(3700);
  world.link.close();
  world.link = new Link(world.cluster, 6000, world);
  await world.pass(3500);
  assert.equal(world.link.isReady, true);
});

test('a follower works while it looks for the leader, less and less often', async t => {
  const world = await World.start(t, { a: 'leader', b: REFUSED, c: undefined });
  const [first, lookups] = [world.current, world.lookups];
  first.receive({ event: 'role', role: 'follower' });
  world.link.write('during');
  await world.pass(69_000);
  assert.deepEqual([world.current, first.lines], [first, ['open', 'during']]);
  assert.deepEqual([world.lookups - lookups, world.rejections], [3, []]);
  Object.assign(world.nodes, { b: { role: 'leader', cluster: 'c2' }, c: 'leader' });
  t.mock.method(process, 'emitWarning', () => {});
  await world.pass(25_000);
  assert.deepEqual(world.open, ['c']);
});

test('a client leaves a draining node, but only for one that knows a leader', async t => {
  const world = await World.start(t, { a: 'leader', b: 'leaderless' });
  const first = world.current;
  world.nodes.a = 'draining';
  first.receive({ event: 'role', role: 'draining' });
  await world.pass(500);
  assert.equal(world.current, first);
  world.nodes.a = 'follower'; // as behind a load balancer
  await world.pass(1000);
  assert.deepEqual([first.isOpen, world.open], [false, ['a']]);
});

test('a client leaves a leaderless node for a suspect at the same address', async t => {
  const world = await World.start(t, { a: 'leader' });
  world.nodes.a = { role: 'leaderless', isMute: true };
  world.current.receive({ event: 'error', ...REFUSED });
  await world.pass(100);
  const leaderless = world.current;
  await world.pass(400);
  assert.equal(world.current, leaderless);
  world.nodes.a = 'follower';
  await world.pass(400);
  assert.deepEqual([world.open, world.link.isReady, world.cluster.timeout], [['a'], true, 1000]);
});

test('searches without a quorum start soon and back off', async t => {
  const world = await World.start(t, { a: 'leader' });
  world.nodes.a = { role: 'leaderless', isMute: true };
  world.current.receive({ event: 'role', role: 'leaderless' });
  await world.pass(200);
  assert.equal(world.dials.length, 1);
  await world.pass(200);
  assert.equal(world.dials.length, 2);
  await world.hang();
  await world.pass(60_000);
  assert.ok(world.dials.length < 30, `${world.dials.length} dials; want fewer than 30`);
});

test('a client waits for a random moment before it leaves a draining node', async t => {
  const world = await World.start(t, { a: 'leader', b: 'follower' });
  const { lookups } = world;
  world.current.receive({ event: 'role', role: 'draining' });
  assert.equal(world.lookups, lookups);
  await world.pass(100);
  assert.equal(world.lookups, lookups + 1);
});

test('an optional round dials no suspect, and adds none', async t => {
  const world = await World.start(t, { a: 'leader', b: REFUSED, c: 'follower' });
  const dials = world.dials.length;
  Object.assign(world.nodes, { a: 'draining', c: REFUSED });
  world.current.receive({ event: 'role', role: 'draining' });
  await world.pass(500);
  assert.deepEqual(
    world.dials.slice(dials).map(({ ip }) => ip),
    ['a', 'c'],
  );
  world.nodes.c = 'leader';
  await world.pass(1000);
  assert.deepEqual(world.open, ['c']);
});

test('a slow lookup has no deadline, and a later one delays no dial', async t => {
  const world = new World(t, { a: 'leader' });
  world.lookupDelay = 20_000;
  world.connect();
  await world.pass(19_000);
  assert.match(world.link.describeFailures().error, /^lockd:1: no response from the DNS/);
  await world.pass(2000);
  world.current.receive({ event: 'error', ...REFUSED });
  await world.pass(100);
  assert.deepEqual([world.link.isReady, world.lookups], [true, 2]);
});

test('a failed lookup keeps the last answer, and a new answer replaces it', async t => {
  const world = await World.start(t, { a: 'leader' });
  world.lookupError = new Error('no resolver');
  for (let i = 0; i < 2; i++) {
    world.current.receive({ event: 'error', ...REFUSED });
    await world.pass(300);
    assert.deepEqual(world.open, ['a']);
  }
  Object.assign(world, { lookupError: undefined, nodes: { b: 'leader' } });
  world.current.receive({ event: 'error', ...REFUSED });
  await world.pass(300);
  assert.deepEqual(world.open, ['b']);
});

test('slow lookups that overlap leave a moment in which the process can exit', async t => {
  const world = new World(t, {});
  const delays = { x: 5000, y: 7300, z: 3100 };
  world.time.replace(dns, 'lookup', (host, _options, done) =>
    world.time.after(delays[host], () => done(new Error('no resolver'))),
  );
  world.connect(Object.keys(delays));
  let idle = 0;
  world.time.every(10, () => (idle += !world.resolver.isPending));
  await world.pass(20_000);
  assert.ok(idle > 0, 'want a moment without a pending lookup');
});

test('a refusal is final only if every address refuses', async t => {
  const nodes = { a: { role: 'leader', open: FORBIDDEN }, b: FORBIDDEN, c: REFUSED };
  const world = await World.start(t, nodes);
  assert.deepEqual(world.rejections, []);
  assert.equal(
    world.link.describeFailures().error,
    'lockd:1 (a): denied; lockd:1 (b): denied; lockd:1 (c): refused',
  );
  nodes.c = FORBIDDEN;
  await world.pass(300);
  assert.equal(world.rejections[0], 'forbidden');
});

test("a proxy's refusal is temporary once the client has connected", async t => {
  const world = await World.start(t, { a: 'leader' });
  world.nodes.a = { ...FORBIDDEN, isFromProxy: true };
  world.current.receive({ event: 'error', ...REFUSED });
  await world.pass(1000);
  assert.deepEqual(world.rejections, []);
});

test('a node that names another cluster is the last resort, as after a restore', async t => {
  t.mock.method(process, 'emitWarning', () => {});
  const world = await World.start(t, { a: 'leader', b: REFUSED });
  world.nodes = { a: { role: 'leaderless', delay: 700 }, b: { role: 'leader', cluster: 'c2' } };
  world.current.receive({ event: 'error', ...REFUSED });
  await world.pass(1000);
  assert.deepEqual(world.open, ['a']);
  world.nodes.a = REFUSED;
  world.current.receive({ event: 'error', ...REFUSED });
  await world.pass(300);
  assert.deepEqual(world.open, ['b']);
});

test('the only descriptor goes from a hung node to another, but never to a search', async t => {
  const world = await World.start(t, { a: 'leader', b: 'follower' });
  Object.assign(world, { descriptors: 1, nodes: { a: undefined, b: 'follower' } });
  await world.hang();
  await world.pass(200);
  const { current } = world;
  assert.equal(current?.ip, 'b');
  await world.pass(30_000);
  assert.equal(world.current, current);
});
