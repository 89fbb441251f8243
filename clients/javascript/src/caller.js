// `close` waits for work, unless that work is waiting for `close`. AsyncLocalStorage could tell,
// but would slow down every promise of the program. An async stack trace costs nothing until it is
// needed, and lists exactly the functions that await the current one.
'use strict';

const { validateWorkResult } = require('./validate.js');

/** A property's name, which minifiers leave alone. No caller's name or path may contain it. */
const MARK = '$lockd$work';

const { [MARK]: callWork } = {
  /**
   * Calls the function of `run` or of a job, from a frame that `isAwaitedByWork` recognizes.
   * @template Grant, Value
   * @param {(grant: Grant) => Value} work
   * @param {Grant} grant
   */
  async $lockd$work(work, grant) {
    return validateWorkResult(await work(grant));
  },
};

/**
 * Reports whether such a function awaits the caller, which must have awaited something itself. The
 * result is false if a callback lies in between, or the runtime has no async stack traces.
 */
function isAwaitedByWork() {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, 'stackTraceLimit', Infinity);
  const trace = new Error();
  Reflect.set(Error, 'stackTraceLimit', limit);
  return String(trace.stack).includes(MARK);
}

module.exports = { callWork, isAwaitedByWork };
