// The farm's worker. It accepts builds over HTTP, and runs each under the locks of its tickets.
// main.go says how to start it. Outside this repository, first install the package lockd.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, HoldEndedError, UnavailableError } from 'lockd';

const client = new Client();
const running = new Set();
const log = text => console.error(new Date().toISOString(), text);

async function compile({ devices }, { signal, token }) {
  log(`INFO building token=${token} devices=${devices}`);
  try {
    await sleep(200, null, { signal }); // stands for the work; rejects if any of the locks is lost
  } finally {
    log(`INFO stopped building token=${token}`);
  }
}

// Calls work under all tickets. Their locks are freed if it succeeds, and stay held if it fails.
function resume([ticket, ...rest], work, within) {
  const next = grant => (rest.length > 0 ? resume(rest, work, grant) : work(grant));
  return client.resume(ticket).run(next, { within });
}

async function run(build) {
  for (let failures = 0; failures < 3; await sleep(1000)) {
    try {
      return await resume(build.tickets, grant => compile(build, grant));
    } catch (error) {
      log(`WARN build ${build.id}: ${error.message}`);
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
  const build = await json(request).catch(() => null);
  response.writeHead(build ? 202 : 400).end();
  if (build) {
    const done = run(build).catch(error => log(`ERROR build ${build.id}: ${error.message}`));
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
