// One tick of TestWeek's JavaScript job.
const { execFile } = require('node:child_process');
const { promisify } = require('node:util');
const { Client } = require(`${process.env.CLIENTS}/javascript`);

const client = new Client();
const options = { schedule: process.env.SCHEDULE, tz: 'UTC', window: process.env.WINDOW_SECONDS * 1000 };
const tick = client.job('javascript', options, grant =>
  promisify(execFile)('./job.sh', ['javascript'], { env: { ...process.env, LOCKD_TOKEN: String(grant.token) } }),
);

tick().finally(() => client.close());
