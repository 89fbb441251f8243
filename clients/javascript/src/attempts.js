// How the dials to each address have ended since a node last served the session. That decides when
// to dial it again, and what to report. Times are in milliseconds, on the search's clock.
'use strict';

const { NO_RESPONSE, RANK } = require('./dial.js');

/** @import { Address, Cluster } from './cluster.js' */
/** @import { Dial } from './dial.js' */
/** @import { Result } from './protocol.js' */

const ADDRESS_PAUSE = { min: 50, max: 1000 };
/** A cluster without a quorum completes every handshake, so it gets fewer dials. */
const REPEAT_PAUSE = { min: 250, max: 4000 };
/** In a message, after those of the endpoints. */
const MEMBER_ERRORS_MAX = 3;
const NO_ENDPOINT =
  'no endpoint is configured: run `lockd dev` to try lockd, or set LOCKD_ENDPOINTS';

/** All maps are by the address's label. */
class Attempts {
  /**
   * @readonly
   * @type {Map<string, Result>}
   */
  failures = new Map();

  #cluster;
  /**
   * Why each node granted nothing, at the client's last contact with its address.
   * @type {Map<string, string>}
   */
  #obstacles = new Map();
  /** @type {Map<string, { since: number, factor: number, jitter: number, isRefusal: boolean }>} */
  #pauses = new Map();
  #repeatPause = REPEAT_PAUSE.min;
  #repeatAt = 0;
  #electionEnd = 0;

  /** @param {Cluster} cluster */
  constructor(cluster) {
    this.#cluster = cluster;
  }

  /** Whether every address refuses connections, which nodes in an election do not. */
  get isRefused() {
    const latest = this.#latest();
    return latest.length > 0 && latest.every(({ failure }) => isRefused(failure));
  }

  /**
   * Starts a pause that is twice as long as the address's last one.
   * @param {Address} address
   * @param {number} since
   * @param {boolean} isRefusal Whether a dial has failed other than by a timeout.
   */
  pause({ label }, since, isRefusal = false) {
    const last = this.#pauses.get(label);
    const factor = last && !lacksDescriptor(this.failures.get(label)) ? 2 * last.factor : 1;
    this.#pauses.set(label, { since, factor, jitter: newJitter(), isRefusal });
  }

  /**
   * Pauses all repeated dials. First ones continue, because many nodes might be unable to serve.
   * @param {Dial} dial It has just found such a node.
   */
  pauseRepeats({ since, took, isRepeat }) {
    this.#repeatPause = Math.min((isRepeat ? 2 : 1) * this.#repeatPause, REPEAT_PAUSE.max);
    this.#repeatAt = since + Math.max(this.#repeatPause * newJitter(), 2 * took);
  }

  /**
   * @param {number} since
   * @param {number} wait
   */
  awaitElection(since, wait) {
    this.#electionEnd = since + wait * newJitter();
  }

  /** Ends the addresses' own pauses. */
  endPauses() {
    this.#pauses.clear();
  }

  /** Ends the pauses that all addresses share. */
  resumeAll() {
    this.#repeatAt = 0;
    this.#electionEnd = 0;
  }

  /**
   * @param {Address} address
   * @param {number} time
   * @param {boolean} isRepeat
   * @param {boolean} isQueued Whether several handshakes are in progress.
   */
  isPaused({ label }, time, isRepeat, isQueued) {
    const { since = 0, factor = 0, jitter = 1, isRefusal } = this.#pauses.get(label) ?? {};
    const { min, max } = ADDRESS_PAUSE;
    const pause = isQueued && isRefusal ? REPEAT_PAUSE.max : Math.min(min * factor, max);
    return (
      time < Math.max(since + pause * jitter, this.#electionEnd, isRepeat ? this.#repeatAt : 0)
    );
  }

  /**
   * Records a TCP connection, so that no try fails early during a long handshake.
   * @param {Address} address
   */
  connected({ label }) {
    if (isRefused(this.failures.get(label))) {
      this.failures.delete(label);
    }
  }

  /**
   * @param {Address} address
   * @param {string | undefined} obstacle Missing if the node has named none, or was not reached.
   */
  recordObstacle({ label }, obstacle) {
    if (obstacle) {
      this.#obstacles.set(label, obstacle);
    } else {
      this.#obstacles.delete(label);
    }
  }

  /** Every response calls this, and clearing even an empty map allocates. */
  reset() {
    this.#repeatPause = REPEAT_PAUSE.min;
    this.resumeAll();
    if (this.#pauses.size > 0 || this.failures.size > 0 || this.#obstacles.size > 0) {
      this.#pauses.clear();
      this.#obstacles.clear();
      this.failures.clear();
    }
  }

  /**
   * Describes each address's latest failure, and why its node grants nothing.
   * @param {Dial[]} pending A dial can outlast a call, and then has no failure yet.
   * @param {Dial} [current]
   * @returns {{ error: string, cause: unknown }}
   */
  describe(pending = [], current) {
    const latest = this.#latest();
    const describeOne = (/** @type {{ label: string, failure?: Result }} */ { label, failure }) => {
      const isCurrent = label === current?.address.label;
      const obstacle = isCurrent ? current.greeting.obstacle : this.#obstacles.get(label);
      if (obstacle) {
        return `${label}: ${withObstacle(isCurrent ? undefined : failure, obstacle)}`;
      }
      if (isCurrent && current.rank === RANK.leaderless) {
        return `${label}: the node has no leader`;
      }
      const isPending = pending.some(({ address }) => address.label === label);
      return failure || isPending ? `${label}: ${(failure ?? NO_RESPONSE).error?.trim()}` : [];
    };
    const endpoints = latest.filter(({ isLearned }) => !isLearned);
    const learned = latest.filter(({ isLearned }) => isLearned).flatMap(describeOne);
    const errors = [...endpoints.flatMap(describeOne), ...learned.slice(0, MEMBER_ERRORS_MAX)];
    const needsAdvice = this.#cluster.network.isDefault && isRefused(endpoints[0]?.failure);
    const advice = needsAdvice ? ` (${NO_ENDPOINT})` : '';
    return {
      error: (errors.join('; ') || 'no response') + advice,
      cause: endpoints.map(({ failure }) => failure?.cause).find(Boolean),
    };
  }

  /**
   * Returns why every endpoint refuses the session for good, unless an address might still serve it.
   * @returns {Result | undefined}
   */
  rejection() {
    const latest = this.#latest();
    if (this.#cluster.members.isIncomplete || latest.some(({ failure }) => !failure)) {
      return undefined;
    }
    const statuses = latest.flatMap(({ isLearned, failure }) =>
      isLearned ? [] : (failure?.status ?? 'retry'),
    );
    // A node's reason is more useful than another server's 404.
    const status = statuses.find(each => each !== 'unsupported') ?? statuses[0];
    return statuses.includes('retry') ? undefined : { status, ...this.describe() };
  }

  #latest() {
    return this.#cluster.addresses().map(({ label, isLearned, unresolved }) => ({
      label,
      isLearned,
      failure: unresolved ?? this.failures.get(label),
    }));
  }
}

/**
 * An obstacle explains a missing response, and only adds to any other failure.
 * @param {Result | undefined} failure
 * @param {string} obstacle
 */
function withObstacle(failure, obstacle) {
  const error = failure?.error?.trim();
  if (!error || error === NO_RESPONSE.error) {
    return obstacle;
  }
  return error.includes(obstacle) ? error : `${obstacle} (${error})`;
}

function newJitter() {
  return 0.75 + Math.random() / 2;
}

/**
 * Reports whether a dial has failed at the limit of open files, which says nothing about the node.
 * @param {Result} [failure]
 */
function lacksDescriptor(failure) {
  const code = codeOf(failure);
  return code === 'EMFILE' || code === 'ENFILE';
}

/** @param {Result} [failure] */
function isRefused(failure) {
  return codeOf(failure) === 'ECONNREFUSED';
}

/** @param {Result} [failure] */
function codeOf(failure) {
  return /** @type {NodeJS.ErrnoException | undefined} */ (failure?.cause)?.code;
}

module.exports = { Attempts, lacksDescriptor };
