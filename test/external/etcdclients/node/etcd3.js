// npm's etcd3; see ../doc_test.go for the output.
'use strict';

const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { Etcd3, EtcdLockFailedError } = require('etcd3');

const TTL = 10; // seconds, for locks that cannot be released

const [addresses, scenario, name, ...rest] = process.argv.slice(2);
const client = new Etcd3({ hosts: addresses.split(',').map((address) => `http://${address}`) });

// acquire polls for the lock, because the library does not wait.
async function acquire(ttl, onError) {
  for (;;) {
    const lock = client.lock(name).ttl(ttl);
    try {
      return await lock.acquire();
    } catch (error) {
      if (!(error instanceof EtcdLockFailedError)) onError(error);
      await sleep(100 * Math.random());
    }
  }
}

async function count(file, times) {
  let errors = 0;
  const report = (error) => {
    errors++;
    console.error(`${error.constructor.name}: ${error.message}`);
  };
  for (let done = 0; done < Number(times); done++) {
    const lock = await acquire(TTL, report);
    const number = Number(fs.readFileSync(file, 'utf8'));
    await sleep(1); // so that a second holder would be noticed
    fs.writeFileSync(file, String(number + 1));
    await lock.release().catch(report);
  }
  console.log(`done=${times} errors=${errors}`);
  process.exit(0);
}

async function hold(ttl) {
  await acquire(Number(ttl), (error) => console.error(error.message));
  console.log('holds', name);
}

async function elect(value, ttl) {
  await client.election(name, Number(ttl)).campaign(value).wait();
  console.log('elected', value);
}

async function observe() {
  const observer = await client.election(name).observe();
  const seen = (value) => value && console.log('leader', value);
  seen(observer.leader());
  observer.on('change', seen);
  observer.on('error', (error) => console.error(error.message));
}

({ count, hold, elect, observe })[scenario](...rest);
