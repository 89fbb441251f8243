// The application in CommonJS.

const { Client } = require('lockd');
const { hold, repeat } = require('./journal.cjs');

const client = new Client();
const lock = client.lock(process.env.LOCK);

repeat(() => lock.run(hold));
