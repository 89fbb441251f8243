// Which node a connector uses, in virtual time, on a network whose nodes the test describes.
import assert from 'node:assert/strict';
import { Cluster } from '../src/cluster.js';
import { Connector } from '../src/connector.js';
import { SocketNetwork } from '../src/network.js';
import { Resolver } from '../src/resolver.js';
import { dns } from '../src/runtime.js';
import { VirtualTime } from './script.js';
import test from './timed.js';

const REFUSED = { status: 'retry', error: 'refused', cause: { code: 'ECONNREFUSED' } };
const EXHAUSTED = { status: 'retry', error: 'too many open files', cause: { code: 'EMFILE' } };
const UNREACHABLE = { isUnreachable: true };
const FORBIDDEN = { status: 'forbidden', error: 'denied' };

/** A connector with a timeout of 1 s. Its endpoint is one name, with an address for each node. */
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
  credentialsDelay = 0;
  /** A letter for each member that the nodes name, and for each that the name omits. */
  members = '';
  unlisted = '';
  endpointsOnly = false;
  isDefault = false;

  constructor(t, nodes) {
    this.nodes = nodes;
    this.time = new VirtualTime(t);
    this.time.replace(Math, 'random', () => 0.5);
    this.time.replace(dns, 'lookup', (host, _options, done) => {
      const listed = Object.keys(this.nodes).filter(ip => !this.unlisted.includes(ip));
      const answers = (host.startsWith('member-') ? [host.at(-1)] : listed).map(address => ({
        address,
      }));
      this.lookups++;
      this.time.after(this.lookupDelay, () => done(this.lookupError, answers));
    });
  }

  static async start(t, nodes) {
    const world = new World(t, nodes);
    world.connect();
    await world.pass(700);
    world.respond();
    return world;
  }

  /** The name lists only `a`, and the nodes name the others. */
  static async startWithMembers(t, members) {
    const world = new World(t, { a: 'leader', ...members });
    world.members = Object.keys(members).join('');
    world.unlisted = world.members;
    world.connect();
    await world.pass(700);
    world.respond();
    return world;
  }

  connect(hosts = ['lockd'], cluster = undefined) {
    const resolver = new Resolver(hosts.map(host => ({ address: `${host}:1`, host, port: 1 })));
    this.resolver = resolver;
    const network = {
      get isResolving() {
        return resolver.isPending;
      },
      endpointsOnly: this.endpointsOnly,
      isDefault: this.isDefault,
      addresses: () => resolver.addresses(),
      lookUp: onAnswer => resolver.refresh(onAnswer),
      connect: (address, handler) => this.#dial(address, handler),
    };
    this.cluster = new Cluster(network, cluster);
    this.connector = new Connector(this.cluster, 6000, this);
    this.time.every(50, () => {
      this.awakeTime += 50;
      this.connector.tick(this.oldest);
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

  /** Leaves a request without a response until the connector has noticed. */
  async hang(ms = 1100) {
    const written = this.awakeTime;
    this.oldest = written;
    await this.pass(ms);
    this.oldest = Infinity;
    return written;
  }

  /** Delivers a fast response, if a node has opened the session. */
  respond() {
    if (this.connector.isReady) {
      this.connector.responded(this.awakeTime, true);
    }
  }

  /** Breaks the connection. */
  cut() {
    this.current.receive({ event: 'error', ...REFUSED });
  }

  /** Resolves to the addresses that are dialed from an action on, for some time. */
  async dialed(ms, action) {
    const before = this.dials.length;
    await action?.();
    await this.pass(ms);
    return this.dials
      .slice(before)
      .map(({ ip }) => ip)
      .join('');
  }

  openLine() {
    return 'open';
  }

  receive() {
    this.cluster.wasReached = true;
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
    dial.ping = () => this.nodes[ip] && !node.isMute && this.time.after(0, handler.input);
    this.time.after(this.credentialsDelay, () => {
      handler.reached('connecting');
      if (!node?.cause && node !== UNREACHABLE) {
        handler.reached('handshake');
      }
    });
    if (node && node !== UNREACHABLE) {
      const members = [...this.members].map(member => `member-${member}:1`);
      const upgrade = () => handler.upgraded({ cluster: 'c1', members, ...node });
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
  test(`the first search picks ${want} from ${JSON.stringify(nodes)}`, async t => {
    t.mock.method(process, 'emitWarning', () => {});
    assert.deepEqual((await World.start(t, nodes)).open, [want]);
  });
}

test('a role that changes during the first search counts', async t => {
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
  test(`the first search for the cluster ${cluster} starts with dials to ${want}`, async t => {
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

for (const [a, want] of [
  ['leader', 'a'],
  [undefined, 'b'],
]) {
  test(`before the timeout, a client whose ping gets ${a ? 'a' : 'no'} pong uses ${want}`, async t => {
    const world = await World.start(t, { a: 'leader', b: 'follower' });
    world.nodes.a = a;
    world.oldest = world.awakeTime;
    await world.pass(990);
    assert.deepEqual(world.open, [want]);
  });
}

test('the timeout grows until a slow cluster causes no dial', async t => {
  const world = await World.start(t, { a: 'leader', b: 'leader' });
  const slowRequests = async () => {
    for (let i = 0; i < 20; i++) {
      world.connector.responded(await world.hang(), true);
    }
  };
  for (let i = 0; i < 2; i++) {
    assert.equal(await world.dialed(0, slowRequests), 'ba');
    await world.pass(19_000);
    world.respond();
    assert.equal(await world.dialed(0, slowRequests), '');
    await world.pass(20_000);
    world.respond();
  }
});

for (const role of ['leader', 'leaderless']) {
  test(`remembered slowness leaves time to renew if a ${role} node hangs`, async t => {
    const world = await World.start(t, { a: 'leader', b: 'leader' });
    await world.hang(9000);
    world.respond();
    const { current } = world.connector;
    world.nodes = { a: undefined, b: undefined };
    world.current.receive({ event: 'role', role });
    world.oldest = world.awakeTime;
    await world.pass(2300);
    assert.equal(current.isUnhealthy, false);
    await world.pass(200);
    assert.equal(current.isUnhealthy, true);
  });
}

test('slowness postpones the move', async t => {
  const world = await World.start(t, { a: 'follower', b: 'follower' });
  await world.hang(2500);
  for (const want of ['', 'b']) {
    assert.equal(await world.dialed(36_000, () => world.respond()), want);
  }
});

for (const [hang, took, wait] of [
  [2500, 0, 500],
  [0, 800, 800],
  [0, 12_000, 1200],
]) {
  test(`an election gets ${wait} ms after a hang of ${hang} and a dial of ${took}`, async t => {
    const world = await World.start(t, { a: 'leader', b: 'leader' });
    await world.hang(hang);
    world.respond();
    world.connector.current.took = took;
    world.current.receive({ event: 'role', role: 'leaderless' });
    assert.deepEqual([await world.dialed(wait - 50), await world.dialed(100)], ['', 'b']);
  });
}

test('a dead address is rarely dialed during several handshakes', async t => {
  const world = await World.start(t, { a: 'leader', b: undefined, c: undefined });
  world.nodes.a = REFUSED;
  assert.equal(await world.dialed(10_500, () => world.cut()), 'bcaaa');
});

test('a finished dial delays only its own address', async t => {
  const world = await World.start(t, { a: 'leader', b: undefined, c: REFUSED });
  world.nodes.a = REFUSED;
  assert.equal(await world.dialed(800, () => world.cut()), 'bacac');
});

test('the time until the next dial starts over when a dial connects', async t => {
  const world = await World.start(t, { a: 'leader', b: UNREACHABLE });
  await world.dialed(50, () => world.cut());
  world.dials.at(-1).reached('handshake');
  assert.deepEqual([await world.dialed(250), await world.dialed(50)], ['', 'a']);
});

test('slow handshakes start one by one, and last until a node has responded', async t => {
  const world = await World.start(t, { a: 'leader', b: 'follower', c: 'follower' });
  for (const [first, last] of ['ba', 'ab']) {
    world.nodes = { a: undefined, b: undefined, c: undefined };
    world.nodes[first] = { role: 'follower', delay: 12_000 };
    assert.equal(await world.dialed(250, () => world.cut()), first);
    assert.equal(await world.dialed(1500), 'c');
    assert.equal(await world.dialed(11_000), last);
    assert.deepEqual([world.current.ip, world.open.length], [first, 3]);
    world.respond();
    assert.deepEqual(world.open, [first]);
  }
});

test('an unreachable address delays the next dial only briefly', async t => {
  const world = await World.start(t, { a: 'leader', b: UNREACHABLE, c: 'follower' });
  assert.equal(await world.dialed(150, () => world.cut()), 'bc');
});

test('a slow read of the credentials starts no second dial', async t => {
  const world = await World.start(t, { a: 'leader', b: undefined, c: undefined });
  world.credentialsDelay = 200;
  assert.equal(await world.dialed(400, () => world.cut()), 'b');
});

test('connects that overlap leave a moment in which the process can exit', async t => {
  const world = await World.start(t, { a: 'leader', b: UNREACHABLE, c: UNREACHABLE });
  world.nodes.a = UNREACHABLE;
  world.cut();
  let idle = 0;
  world.time.every(10, () => (idle += world.open.length === 0));
  await world.pass(3000);
  assert.ok(idle > 0, 'want a moment without a pending connect');
  assert.equal(world.open.length, 3);
});

test('a pending handshake is named in errors, and is no refusal', async t => {
  const world = await World.start(t, { a: REFUSED, b: REFUSED });
  assert.equal(world.connector.isRefused, true);
  world.nodes.b = undefined;
  await world.pass(1500);
  assert.equal(world.connector.isRefused, false);
  assert.equal(
    world.connector.describeFailures().error,
    'lockd:1 (a): refused; lockd:1 (b): no response',
  );
});

test('a node that rejects each open is dialed less and less often', async t => {
  const world = await World.start(t, { a: { role: 'leader', open: REFUSED } });
  await world.pass(2000);
  assert.equal(await world.dialed(5000), 'aaaaa');
});

test('if all addresses have failed, each gets its turn', async t => {
  const world = await World.start(t, { a: 'leader', b: 'follower' });
  const visited = [];
  for (let i = 0; i < 4; i++) {
    world.cut();
    await world.pass(300);
    visited.push(...world.open);
  }
  assert.deepEqual(visited, ['b', 'a', 'b', 'a']);
});

test('a slow connection stays if it responds before the next is established', async t => {
  const world = await World.start(t, { a: 'leader', b: { role: 'follower', delay: 900 } });
  world.nodes.a = undefined;
  const written = await world.hang();
  world.connector.write('during');
  world.connector.responded(written);
  await world.pass(2000);
  assert.deepEqual([world.open, world.current.lines], [['a'], ['open', 'during']]);
});

test('an address in front of a silent node is soon dialed again', async t => {
  const world = await World.start(t, { a: 'leader' });
  for (let i = 0; i < 2; i++) {
    const hung = world.current;
    world.nodes.a = undefined;
    await world.hang();
    world.nodes.a = 'leader';
    await world.pass(500);
    assert.deepEqual([hung.isOpen, world.open, world.connector.isServed], [false, ['a'], true]);
    world.respond();
  }
});

test('a node that is only slow keeps its time for a handshake', async t => {
  const world = await World.start(t, { a: 'leader' });
  world.nodes.a = { role: 'leader', delay: 1500 };
  assert.equal(await world.dialed(2000, () => world.hang()), 'a');
});

test('the timeout for the only address grows until a slow node connects', async t => {
  const world = await World.start(t, { a: { role: 'leader', delay: 4000 } });
  assert.equal(await world.dialed(9000), 'aa');
  assert.deepEqual([world.open, world.connector.isReady], [['a'], true]);
});

test('a new session keeps the deadline that its predecessor has reached', async t => {
  const world = await World.start(t, { a: 'leader' });
  world.nodes.a = { role: 'leader', delay: 3000 };
  world.cut();
  await world.pass(3700);
  world.connector.close();
  world.connector = new Connector(world.cluster, 6000, world);
  await world.pass(3500);
  assert.equal(world.connector.isReady, true);
});

test('a follower works while it looks for the leader', async t => {
  const world = await World.start(t, { a: 'leader', b: REFUSED, c: 'follower' });
  const first = world.current;
  first.receive({ event: 'role', role: 'follower' });
  assert.equal(await world.dialed(34_000), '');
  assert.equal(await world.dialed(35_000), 'bc');
  assert.deepEqual([world.current, world.open, world.rejections], [first, ['a'], []]);
  Object.assign(world.nodes, { b: { role: 'leader', cluster: 'c2' }, c: 'leader' });
  t.mock.method(process, 'emitWarning', () => {});
  await world.pass(2000);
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
  await world.pass(1500);
  assert.deepEqual([first.isOpen, world.open], [false, ['a']]);
});

test('a client leaves a leaderless node for another at the same address', async t => {
  const world = await World.start(t, { a: 'leader' });
  world.nodes.a = { role: 'leaderless', isMute: true };
  world.cut();
  await world.pass(100);
  const leaderless = world.current;
  await world.pass(400);
  assert.equal(world.current, leaderless);
  world.nodes.a = 'follower';
  await world.pass(400);
  assert.deepEqual([world.open, world.connector.isReady], [['a'], true]);
});

test('without a quorum, a client stays on its node, and the whole search backs off', async t => {
  const world = await World.start(t, { a: 'leader', b: 'follower', c: 'follower' });
  const { current } = world;
  world.nodes = { a: 'leaderless', b: 'leaderless', c: 'leaderless' };
  for (let i = 0; i < 2; i++) {
    world.oldest = world.awakeTime;
    const announce = role => () => current.receive({ event: 'role', role });
    assert.equal(await world.dialed(200, announce('leaderless')), '');
    assert.equal(await world.dialed(1500), 'bcab');
    assert.equal((await world.dialed(20_000)).length, 6);
    assert.equal(world.connector.isServed, false);
    assert.match(world.connector.describeFailures().error, /\(a\): the node has no leader/);
    assert.equal(await world.dialed(900, announce('follower')), '');
    assert.equal(world.current, current);
    world.respond();
  }
});

test('many nodes that cannot serve do not delay the dial to one that can', async t => {
  const nodes = Object.fromEntries([...'abcdefg'].map(ip => [ip, 'leaderless']));
  const world = await World.start(t, { ...nodes, y: 'leader', z: 'follower' });
  for (const want of 'zy') {
    world.cut();
    await world.pass(500);
    assert.deepEqual(world.open, [want]);
    world.respond();
  }
});

test('a leaderless node is not silent while it opens the session', async t => {
  const world = await World.start(t, { a: { role: 'leaderless', isMute: true } });
  await world.pass(5000);
  assert.equal(world.current, world.dials[0]);
});

test('a busy client looks for the leader once, dials no failed address, and adds none', async t => {
  const world = await World.start(t, { a: 'follower', b: REFUSED, c: 'follower' });
  const work = () => Array.from({ length: 100 }, () => world.respond());
  world.nodes.c = REFUSED;
  assert.equal(await world.dialed(500, work), 'c');
  assert.equal(await world.dialed(500, work), '');
  assert.equal(world.cluster.hasFailed({ label: 'lockd:1 (c)' }), false);
});

test('a slow lookup has no deadline, and a later one delays no dial', async t => {
  const world = new World(t, { a: 'leader' });
  world.lookupDelay = 20_000;
  world.connect();
  await world.pass(19_000);
  assert.match(world.connector.describeFailures().error, /^lockd:1: no response from the DNS/);
  await world.pass(2000);
  world.cut();
  await world.pass(100);
  assert.deepEqual([world.connector.isReady, world.lookups], [true, 2]);
});

test('a failed lookup keeps the last answer, and a new answer replaces it', async t => {
  const world = await World.start(t, { a: 'leader' });
  world.lookupError = new Error('no resolver');
  for (let i = 0; i < 2; i++) {
    world.cut();
    await world.pass(300);
    assert.deepEqual(world.open, ['a']);
  }
  Object.assign(world, { lookupError: undefined, nodes: { b: 'leader' } });
  world.cut();
  await world.pass(400);
  assert.equal(world.current.ip, 'b');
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
    world.connector.describeFailures().error,
    'lockd:1 (a): denied; lockd:1 (b): denied; lockd:1 (c): refused',
  );
  nodes.c = FORBIDDEN;
  await world.pass(1000);
  assert.equal(world.rejections[0], 'forbidden');
});

test("a proxy's refusal is temporary once the client has connected", async t => {
  const world = await World.start(t, { a: 'leader' });
  world.nodes.a = { ...FORBIDDEN, isFromProxy: true };
  world.cut();
  await world.pass(1000);
  assert.deepEqual(world.rejections, []);
});

test('a node that names another cluster is the last resort, as after a restore', async t => {
  t.mock.method(process, 'emitWarning', () => {});
  const world = await World.start(t, { a: 'leader', b: REFUSED });
  const other = { role: 'leader', cluster: 'c2' };
  world.nodes = { a: { role: 'leaderless', delay: 700 }, b: { ...other, isMute: true } };
  world.cut();
  await world.pass(900);
  assert.deepEqual(world.open, ['a']);
  world.nodes = { a: undefined, b: other };
  await world.hang();
  await world.pass(1500);
  assert.equal(world.current.ip, 'a');
  await world.pass(5000);
  assert.equal(world.current.ip, 'b');
});

test('a hung handshake does not keep the only descriptor', async t => {
  const world = await World.start(t, { a: 'leader', b: undefined, c: 'follower' });
  world.descriptors = 1;
  world.cut();
  await world.pass(2500);
  assert.deepEqual(world.open, ['c']);
});

test('the only descriptor goes from a hung node to another, but never to a search', async t => {
  const world = await World.start(t, { a: 'leader', b: 'follower' });
  Object.assign(world, { descriptors: 1, nodes: { a: undefined, b: 'follower' } });
  await world.hang();
  await world.pass(200);
  const { current } = world;
  assert.equal(current?.ip, 'b');
  await world.pass(60_000);
  assert.equal(world.current, current);
});

test('members wait for the endpoints', async t => {
  const world = await World.startWithMembers(t, { x: 'leader', y: 'follower' });
  const lookups = world.lookups;
  world.current.receive({ event: 'role', role: 'follower' });
  assert.equal(await world.dialed(61_000), '');
  assert.equal(world.lookups, lookups + 1, "only the endpoint's name is looked up");
  assert.equal(await world.dialed(1000, () => world.cut()), 'a');
  world.respond();
  world.nodes.a = undefined;
  assert.equal(await world.dialed(250, () => world.cut()), 'a');
  assert.equal(await world.dialed(1000), 'x');
});

test('hung members do not delay an endpoint', async t => {
  const world = await World.startWithMembers(t, { x: undefined, y: undefined, z: undefined });
  world.nodes.a = REFUSED;
  await world.dialed(5000, () => world.cut());
  assert.deepEqual(world.open, ['x', 'y', 'z']);
  world.nodes.a = 'leader';
  await world.pass(1100);
  assert.equal(world.current?.ip, 'a');
});

test('members among the endpoints come first, and only once', async t => {
  const [spare, member] = ['192.0.2.1', '192.0.2.2'];
  const nodes = { a: { role: 'leader', members: [`${member}:1`] } };
  const world = await World.start(t, { ...nodes, [spare]: 'spare', [member]: 'follower' });
  await world.pass(11_000);
  assert.equal(await world.dialed(1000, () => world.cut()), member);
  assert.deepEqual(world.cluster.members.learned(), []);
});

test('a rejection is final only once the members have failed too', async t => {
  const world = await World.startWithMembers(t, { x: { role: 'leaderless', delay: 200 } });
  world.nodes.a = FORBIDDEN;
  await world.dialed(2000, () => world.cut());
  assert.deepEqual([world.current?.ip, world.rejections], ['x', []]);
  world.nodes.x = { status: 'tls', error: 'wrong' };
  await world.dialed(2000, () => world.cut());
  assert.deepEqual(new Set(world.rejections), new Set(['forbidden']));
  const { error } = world.connector.describeFailures();
  assert.equal(error, 'lockd:1 (a): denied; member member-x:1 (x): wrong');
});

// fault:javascript-learns-from-any-cluster
// fault:javascript-uses-a-foreign-member
test('a member never fails a call, or leads to another cluster', async t => {
  const x = { role: 'leader', cluster: 'c2', members: ['member-z:1'] };
  const world = await World.startWithMembers(t, { x, y: FORBIDDEN });
  world.nodes.a = REFUSED;
  assert.match(await world.dialed(5000, () => world.cut()), /^a+x[axy]+$/);
  assert.deepEqual([world.current, world.rejections], [undefined, []]);
});

test('only a node that can serve removes members', async t => {
  const world = await World.start(t, { a: 'leader' });
  const announce = (members, cluster = 'c1') => {
    world.current.receive({ event: 'members', cluster, members });
    return world.cluster.members.learned().map(({ endpoint }) => endpoint.port);
  };
  assert.deepEqual(announce(['[::1]:1']), [1]);
  assert.deepEqual(announce(['[::1]:2', '::1', 7, '[::1]:0', '[::1]:3\r\n']), [2]);
  assert.deepEqual(announce('[::1]:4'), [2]);
  assert.deepEqual(announce(['[::1]:4'], 'c2'), [2]);
  world.current.receive({ event: 'role', role: 'leaderless' });
  assert.deepEqual(announce(['[::1]:5']), [5, 2]);
  assert.equal(announce(Array.from({ length: 99 }, (_, i) => `[::1]:${i + 1}`)).length, 16);
});

test("slow lookups of members' names leave gaps, in which the process can exit", async t => {
  const world = await World.startWithMembers(t, { x: REFUSED, y: REFUSED, z: REFUSED });
  world.time.replace(world.resolver, 'refresh', () => {});
  Object.assign(world, { lookups: 0, lookupDelay: 2000 });
  world.nodes.a = REFUSED;
  await world.dialed(7500, () => world.cut());
  assert.equal(world.lookups, 2);
});

for (const endpointsOnly of [false, true]) {
  test(`a spare is ${endpointsOnly ? 'explained' : 'left'}`, async t => {
    const world = new World(t, { a: 'spare', x: 'follower' });
    Object.assign(world, { members: 'x', unlisted: 'x', endpointsOnly });
    const dialed = await world.dialed(20_000, () => world.connect());
    assert.match(dialed, endpointsOnly ? /^a{2,11}$/ : /^ax$/);
    assert.match(world.connector.describeFailures().error, /a spare.* such as member-x:1$/);
  });
}

for (const isDefault of [false, true]) {
  test(`a client ${isDefault ? 'without' : 'with'} endpoints explains a refusal`, async t => {
    const world = new World(t, { a: REFUSED });
    world.isDefault = isDefault;
    await world.dialed(1000, () => world.connect());
    assert.equal(world.connector.describeFailures().error.includes('`lockd dev`'), isDefault);
  });
}

test('the network knows whether the user has named an endpoint', () => {
  assert.equal(new SocketNetwork({ endpoints: [], isDefault: true }).isDefault, true);
});

// fault:javascript-auth-token-goes-to-members
test('without TLS, an auth token goes only to the endpoints', () => {
  const config = { endpoints: [], endpointsOnly: false, authTokenFile: 'token' };
  assert.equal(new SocketNetwork({ ...config, usesTls: false }).endpointsOnly, true);
  assert.equal(new SocketNetwork({ ...config, usesTls: true }).endpointsOnly, false);
});
