import { chooseCluster } from './cluster.js';
import { connect } from './connection.js';

const PAUSE = 100; // after every node has failed
// Opening takes two commits, which slow disks stretch. A node that hangs delays recovery this long.
const patienceMax = ttl => Math.min(Math.max(ttl / 3, 4000), 16_000);

/** A Link keeps a session connected, to each node in turn. It uses the session's awake clock. */
export class Link {
  ready = false; // the node serves the session
  #config; #session; #connection; #timer; #dialed; #patience; #patienceMin; #turn = 0;
  #round = []; #errors = new Map(); // failures in this round of all nodes, and since the last response
  constructor(config, session) {
    this.#config = config;
    this.#session = session;
    this.#patience = this.#patienceMin = Math.min(Math.max(config.ttl / 6, 250), 2000);
    this.#dial();
  }

  get problems() { return [...this.#errors.values()].join('; ') || 'no response'; }
  write(text) { if (this.ready && text) this.#connection.write(text); }

  /** Records a response. Only a fast one resets the patience, because the cluster might be slow. */
  responded(written) {
    if (this.#errors.size) [this.#round, this.#errors] = [[], new Map()];
    if (this.#session.awake - written < this.#patienceMin / 2) this.#patience = this.#patienceMin;
  }

  /** Moves on if the node is slow to connect, or to respond to the request written at oldest. */
  watch(oldest) {
    const waited = this.#session.awake - (this.ready ? oldest : this.#dialed);
    if (this.#connection && waited > this.#patience) this.fail({ status: 'retry', error: 'no response', slow: true });
  }

  /** Connects to the next node. A round of only permanent failures is reported to the session. */
  fail(result) {
    const { nodes, ttl } = this.#config, { address } = nodes[this.#turn++ % nodes.length];
    const round = this.#round.push(result) === nodes.length ? this.#round.splice(0) : null;
    this.#errors.set(address, `${address}: ${result.error.trim()}`);
    this.close();
    this.#timer = setTimeout(() => this.#dial(), round ? PAUSE * (0.5 + Math.random()) : 0).unref();
    if (round?.some(failure => failure.slow)) this.#patience = Math.min(2 * this.#patience, patienceMax(ttl));
    if (!round || round.some(failure => failure.status === 'retry')) return;
    const { status } = round.find(failure => failure.status !== 'unsupported') ?? result;
    this.#session.rejected({ status, error: this.problems });
  }

  close() {
    clearTimeout(this.#timer);
    this.#connection?.destroy();
    [this.#connection, this.ready] = [null, false];
  }

  #dial() {
    const node = this.#config.nodes[this.#turn % this.#config.nodes.length];
    const receive = message => connection === this.#connection && this.#session.receive(message);
    const connection = connect(this.#config, node, cluster => this.#open(connection, node, cluster), receive);
    [this.#connection, this.#dialed] = [connection, this.#session.awake];
  }

  async #open(connection, node, cluster) {
    if (!this.#config.cluster && this.#config.nodes.length > 1) {
      this.#dialed = Infinity; // the wait for other nodes is not this one's fault
      const chosen = await chooseCluster(this.#config, node, cluster);
      this.#config.cluster ??= chosen;
      if (connection !== this.#connection) return;
      this.#dialed = this.#session.awake;
    }
    connection.write(this.#session.openLine());
  }
}
