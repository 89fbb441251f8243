#!/usr/bin/env bash
# Bun 1.3.11: node:http reports "101 Switching Protocols" as a response, and never emits "upgrade".
#
# Node.js documents that a request emits "upgrade", with the socket, when the server accepts its
# Upgrade header. Bun 1.3.11 emits "response" instead. Bun 1.5.0 behaves as Node.js does.
#
# Why it matters: a lock client that upgrades an HTTP connection to its own protocol never gets its
# stream. If it waits for the end of the response's body, it reports a healthy server as
# unreachable.
#
# Observed: "1.3.11: response 101", "1.5.0: upgrade 101".
#
# Needs npm, and Linux on x86-64. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

cat >upgrade.cjs <<'END'
const http = require('node:http');
const net = require('node:net');

const accepted = 'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n';
const server = net.createServer(socket => socket.once('data', () => socket.write(accepted)));

server.listen(0, '127.0.0.1', () => {
  const headers = { Connection: 'Upgrade', Upgrade: 'echo' };
  const request = http.get({ host: '127.0.0.1', port: server.address().port, headers });
  for (const event of ['upgrade', 'response']) {
    request.on(event, response => {
      console.log(`${event} ${response.statusCode}`);
      process.exit();
    });
  }
});
END

output=$(for version in 1.3.11 1.5.0; do
  npm install --silent --ignore-scripts --prefix "$version" "@oven/bun-linux-x64@$version"
  echo "$version: $("$version/node_modules/@oven/bun-linux-x64/bin/bun" upgrade.cjs)"
done)
echo "$output"
[[ $output = $'1.3.11: response 101\n1.5.0: upgrade 101' ]]
