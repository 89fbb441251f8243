// Makes the monotonic clocks of a Node.js process lose a twelfth, if it is loaded with --require.
'use strict';

const os = require('node:os');

const RATE = 11 / 12;
const running = performance.now.bind(performance);
const { uptime } = os;

performance.now = () => running() * RATE;
os.uptime = () => uptime() * RATE;
