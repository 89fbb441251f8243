#!/usr/bin/env bash
# node-cron 4.6.2: a RunCoordinator whose shouldRun returned true does not always get onComplete.
#
# If a task is stopped during its maxRandomDelay, node-cron has emitted "execution:started", but
# emits neither "execution:finished" nor "execution:failed", and never calls onComplete.
#
# Why it matters: a coordinator that takes a lock in shouldRun, and renews it until onComplete,
# blocks the task on every replica for as long as this process lives.
#
# Observed: "shouldRun execution:started task:stopped".
#
# Needs Node.js 20 and npm. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
npm install --silent --ignore-scripts --prefix . node-cron@4.6.2

cat >stop.cjs <<'END'
const cron = require('node-cron');

const calls = [];
const record = name => () => calls.push(name) > 0;
const task = cron.schedule('* * * * * *', record('function'), {
  name: 'report',
  distributed: true,
  maxRandomDelay: 1e9,
  suppressMissedWarning: true,
  runCoordinator: { shouldRun: record('shouldRun'), onComplete: record('onComplete') },
});
for (const event of ['execution:started', 'execution:finished', 'execution:failed', 'task:stopped']) {
  task.on(event, record(event));
}
task.on('execution:started', () => setImmediate(() => task.stop()));
process.on('exit', () => console.log(calls.join(' ')));
END

output=$(node stop.cjs)
echo "$output"
[[ $output = 'shouldRun execution:started task:stopped' ]]
