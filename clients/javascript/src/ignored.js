// setInterval and some schedulers ignore the promise that their callback returns, and Node.js ends
// the process if such a promise rejects. One outage would then crash every replica.
'use strict';

const { timers } = require('./runtime.js');

/**
 * A promise that knows whether any code waits for it. Because it is a subclass, even `await` calls
 * its `then`.
 * @template Value
 * @extends {Promise<Value>}
 */
class WatchedPromise extends Promise {
  isAwaited = false;

  /** @type {Promise<Value>['then']} */
  then(onFulfilled, onRejected) {
    this.isAwaited = true;
    return super.then(onFulfilled, onRejected);
  }
}

/**
 * Returns a promise that settles like the given one. If it rejects and no code waits for it, the
 * error goes to `onIgnored` instead of becoming an unhandled rejection.
 * @template Value
 * @param {Promise<Value>} promise
 * @param {(error: unknown) => void} onIgnored
 * @returns {Promise<Value>}
 */
function catchIfIgnored(promise, onIgnored) {
  /** @type {WatchedPromise<Value>} */
  const watched = new WatchedPromise(resolve => resolve(promise));
  Promise.prototype.then.call(watched, undefined, error => {
    timers.setImmediate(() => {
      if (!watched.isAwaited) {
        onIgnored(error);
      }
    });
  });
  return watched;
}

module.exports = { catchIfIgnored };
