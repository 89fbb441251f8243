// The Redis drivers for the lock clients, each with its defaults. They report
// a lost connection as an event that ends the process if it is unhandled. The
// affected command also returns an error.
'use strict';

const ignore = () => {};

exports.ioredis = (host, port) => {
  const Redis = require('ioredis');
  return new Redis(port, host).on('error', ignore);
};

// nodeRedis is for versions 4 and 5.
exports.nodeRedis = (createClient) => (host, port) =>
  createClient({ socket: { host, port } }).on('error', ignore).connect();

// nodeRedis3 uses callbacks.
exports.nodeRedis3 = (host, port) => require('redis-3').createClient(port, host).on('error', ignore);

// address is for libraries that connect by themselves.
exports.address = (host, port) => ({ host, port });
