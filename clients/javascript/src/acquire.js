import { checkNumber, checkOptions, errorOf, lost } from './check.js';
import { Grant, RELEASED } from './grant.js';
import { now } from './lease.js';
import { newSalt } from './unique.js';

const BACKSTOP = 1000; // how long after its timeout an acquire still waits for the node's response
const WAIT_MAX = 86_400_000; // longer waits rely on the backstop alone
const LEADING = { status: 'leading', error: 'this candidate already leads through this client' };

/** Resolves to a valid grant, or rejects and leaves neither a hold nor a queue position. */
export async function acquire({ config, currentSession }, fields, options) {
  const { timeout = Infinity, signal, within = [] } = checkOptions(options, 'timeout', 'signal', 'within');
  const due = now() + checkNumber('timeout', timeout, 0);
  const limits = timeout ? { signal, due, limit: BACKSTOP } : { signal };
  const candidacy = fields.owner && `${fields.owner}\0${fields.locks[0].name}`;
  while (!signal?.aborted) {
    const session = currentSession(), { holds } = session, left = timeout && Math.max(Math.ceil(due - now()), 1);
    const outer = [within].flat().flatMap(grant => Grant.idIn(session, grant)).slice(0, 64);
    const request = { op: 'acquire', ...fields, wait_ms: left > WAIT_MAX ? -1 : left, within: outer, salt: newSalt() };
    let result = await session.call(request, limits);
    if (result.count > 1) { // the lock is reentrant, but leadership is not
      const leads = holds.leads(candidacy); // otherwise this acquire overtook the last term's release
      await session.call({ op: 'release', grant: result.grant });
      if (leads) throw errorOf(LEADING);
      continue;
    }
    if (result.status === 'ok') {
      const tokens = result.tokens.map((token, i) => [fields.locks[i].name, BigInt(token)]);
      const hold = holds.add(result, candidacy);
      // A grant that is not valid on arrival needs a renewal first.
      for (let renewed = false; result.status === 'ok' && !signal?.aborted; renewed = true) {
        hold.delivered = !hold.ended && holds.lease.covers(hold.until);
        if (hold.delivered) return new Grant(session, hold, config.ttl, tokens);
        if (renewed && holds.lease.covers()) holds.drop(hold, lost('its max hold expired before the response arrived'));
        result = hold.ended ?? await session.call({ op: 'renew' }, limits);
      }
      holds.drop(hold, RELEASED);
    }
    const hasExpired = result === session.ended && result.status === 'lost'; // so continue in a new session
    if (!hasExpired && !signal?.aborted) throw errorOf(result);
  }
  throw signal.reason;
}
