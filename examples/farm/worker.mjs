// The farm's worker. It accepts builds over HTTP, and runs each under the locks of its tickets.
// main.go says how to start it. Outside this repository, first install the package lockd.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, HoldEndedError, UnavailableError } from 'lockd';

/** @import { Grant } from 'lockd' */
/** @typedef {{ id: string, devices: string[], tickets: string[] }} Build */

const client = new Client();
const running = new Set();
const log = (/** @type {string} */ text) => console.error(new Date().toISOString(), text);

/** @param {Build} build @param {Grant} grant */
async function compile({ devices }, { signal, token }) {
  log(`INFO building token=${token} devices=${devices}`);
  try {
    await sleep(200, null, { signal }); // stands for the work; rejects if any of the locks is lost
  } finally {
    log(`INFO stopped building token=${token}`);
  }
}

/**
 * Compiles under all tickets. Their locks are freed if that succeeds, and stay held if it fails.
 * @param {Build} build @param {string[]} tickets @param {Grant} [within] @returns {Promise<void>}
 */
function resume(build, [ticket, ...rest], within) {
  /** @param {Grant} grant */
  const next = grant => (rest.length > 0 ? resume(build, rest, grant) : compile(build, grant));
  return client.resume(ticket).run(next, { within });
}

/** @param {Build} build */
async function run(build) {
  for (let failures = 0; failures < 3; await sleep(1000)) {
    try {
      return await resume(build, build.tickets);
    } catch (error) {
      log(`WARN build ${build.id}: ${error}`);
      if (error instanceof HoldEndedError) {
        break; // a ticket has expired, or was revoked
      }
      if (!(error instanceof UnavailableError)) {
        failures++; // an outage of lockd uses no attempt
      }
    }
  }
  await Promise.all(build.tickets.map(ticket => client.discard(ticket)));
}

const server = createServer(async (request, response) => {
  const build = /** @type {Build | null} */ (await json(request).catch(() => null));
  response.writeHead(build ? 202 : 400).end();
  if (build) {
    const done = run(build).catch(error => log(`ERROR build ${build.id}: ${error}`));
    running.add(done);
    await done;
    running.delete(done);
  }
}).listen(process.env.PORT ?? 8081);

process.once('SIGTERM', async () => {
  await server[Symbol.asyncDispose]();
  await Promise.all(running);
  await client.close();
});
