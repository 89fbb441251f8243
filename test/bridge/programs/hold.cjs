// hold.cjs TTL: holds the lock "parent" until it is interrupted.
const { Client } = require('../../../clients/javascript');

async function main(seconds) {
  const client = new Client(undefined, { ttl: 1000 * seconds, timeout: 120_000 });
  const running = setInterval(() => {}, 1000);
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.on(signal, () => client.close().then(() => clearInterval(running)));
  }
  await client.lock('parent').acquire();
  console.log('holding');
}

main(Number(process.argv[2]));
