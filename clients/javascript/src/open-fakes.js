// A module creates its client and wraps its jobs at import, before any test can replace them. So
// while a FakeCluster is open, it serves every client, even one from another copy of this package.
'use strict';

/** @import { Network } from './cluster.js' */
/** @import { Core } from './core.js' */

/**
 * @typedef {object} OpenFake
 * @property {Network} network
 * @property {Map<Core, Core>} cores The core that acts for each client in this fake.
 */

const KEY = Symbol.for('lockd.fakes');

/**
 * `open` has the newest fake last. Opening one cancels the pending `declarations`.
 * @type {{ open: OpenFake[], declarations: Set<{ cancel(): void }> }}
 */
const fakes = Reflect.get(globalThis, KEY) ?? { open: [], declarations: new Set() };
Reflect.defineProperty(globalThis, KEY, { value: fakes, configurable: true });

module.exports = { fakes };
