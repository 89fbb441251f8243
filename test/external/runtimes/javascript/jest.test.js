// The application as a test in Jest's default setup, which is CommonJS.

const { Client } = require('lockd');
const { hold, repeat } = require('./journal.cjs');

const client = new Client();
const lock = client.lock(process.env.LOCK);

afterAll(() => client.close());
test('holds the lock', () => repeat(() => lock.run(hold)), 3_600_000);
