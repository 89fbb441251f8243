<?php

// Locks and releases through phpredis, in the multi-node mode that the first argument selects.
// See ../doc_test.go for the remaining arguments and the output.

const TTL = 30_000; // milliseconds
const SCRIPT = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end";

/** A sentinel is only asked for the master: the program connects to it. */
function master(array $nodes): Redis
{
    foreach ($nodes as $node) {
        try {
            [$host, $port] = explode(':', $node);
            $master = (new RedisSentinel($host, (int) $port, 1))->getMasterAddrByName('mymaster');
            $redis = new Redis();
            $redis->connect($master[0], (int) $master[1], 1);
            return $redis;
        } catch (RedisException $error) {
        }
    }
    throw $error;
}

function now(): int
{
    return (int) (microtime(true) * 1000);
}

[, $kind, $nodes, $prefix] = $argv;
$nodes = explode(',', $nodes);
$redis = null;
while (true) {
    [$key, $value] = ["$prefix-" . random_int(0, 31), bin2hex(random_bytes(16))];
    $asked = $held = $left = now();
    $answer = 'taken';
    try {
        $redis ??= $kind === 'cluster' ? new RedisCluster(null, $nodes) : master($nodes);
        $locked = $redis->set($key, $value, ['nx', 'px' => TTL]);
        $held = now();
        usleep(5_000);
        $left = now();
        if ($locked) {
            $answer = json_encode($redis->eval(SCRIPT, [$key, $value], 1));
        }
    } catch (Exception $error) {
        $answer = strtr(get_class($error) . ': ' . $error->getMessage(), "\n", ' ');
        $redis = null; // reconnect, as a web server's next request would
    }
    echo "$asked $held $left ", now(), " $key $answer\n";
    usleep(15_000);
}
