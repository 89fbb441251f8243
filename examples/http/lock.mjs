// Holds a lock while it works: node lock.mjs 127.0.0.1:7600,127.0.0.1:7610 nightly
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

const TTL = 10_000 // milliseconds after which the lock expires if this program dies

/** Another client might hold the lock. */
class Lost extends Error {}

/** The cluster has answered, and says why not. */
class Refused extends Error {}

/** Runs work(lock) while holding the lock. lock.token is its fencing token. */
export async function withLock (nodes, name, work) {
  const secret = randomBytes(32).toString('hex')

  /** Asks one node after the other until one answers. Because of the key, a repeat does nothing twice. */
  async function call (path, body, { method = 'POST', timeout = 60_000 } = {}) {
    const headers = { 'Content-Type': 'application/json', 'Lockd-Session-Secret': secret, 'Idempotency-Key': randomBytes(16).toString('hex') }
    for (const began = performance.now(); ;) {
      try {
        const response = await fetch(`http://${nodes[0]}/v1/${path}`, { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(timeout) })
        const text = await response.text()
        if (response.ok) return JSON.parse(text || '{}')
        if (response.status < 500) throw new Refused(text)
      } catch (error) {
        if (error instanceof Refused) throw error // otherwise this node is down
      }
      if (performance.now() - began > timeout) throw new Error('no node responded')
      nodes.push(nodes.shift())
      await sleep(200)
    }
  }

  let until = performance.now() + TTL
  const { session } = await call('sessions', { ttl_ms: TTL, label: 'lock.mjs' })
  const renewal = setInterval(async () => {
    const sent = performance.now()
    // The lease counts from before the request was sent, as the cluster might. If a renewal fails,
    // the next one can still reach a node in time.
    await call(`sessions/${session}/renew`, {}, { timeout: TTL / 3 }).then(() => { until = sent + TTL }, () => {})
  }, TTL / 3)
  try {
    const { token } = await call(`locks/${encodeURIComponent(name)}/acquire`, { session, wait_ms: 600_000 }, { timeout: 600_000 })
    return await work({
      token: BigInt(token), // JavaScript numbers lose precision above 2^53
      /** Throws if the lock may be another's. Call it before each step that must not happen twice. */
      check () { if (performance.now() > until - 1000) throw new Lost(name) }
    })
  } finally {
    clearInterval(renewal)
    await call(`sessions/${session}`, {}, { method: 'DELETE', timeout: TTL }) // releases the lock
  }
}

const [, , nodes, name] = process.argv
await withLock(nodes.split(','), name, async lock => {
  for (let step = 0; step < 3; step++) {
    lock.check()
    // Each write carries the fencing token, so the resource can reject it if a later holder has
    // already written.
    console.log(`step ${step} with token ${lock.token}`)
    await sleep(1000)
  }
})
