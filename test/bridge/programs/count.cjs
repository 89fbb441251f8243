// Appends its tokens to a file under a lock. The environment selects the backend.
const { readFile, writeFile } = require('node:fs/promises');
const { Client } = require('../../../clients/javascript');

async function main(ledger) {
  const client = new Client(undefined, { ttl: 120_000, timeout: 120_000 });
  const append = async ({ token }) => writeFile(ledger, `${await readFile(ledger)}${token}\n`);
  for (let i = 0; i < 20; i++) {
    await client.semaphore('workers', 2).run(() => client.lock('ledger').run(append));
  }
  await client.close();
}

main(process.argv[2]);
