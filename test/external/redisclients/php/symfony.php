<?php

// Symfony's Lock component; the first argument selects the Redis driver.

require_once 'Symfony/Component/Lock/autoload.php';
require_once 'Predis/autoload.php';
require_once __DIR__ . '/contract.php';

use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;

[, $library, $host, $port] = $argv;
if ($library === 'phpredis') {
    $redis = new Redis();
    $redis->connect($host, (int) $port);
} else {
    $redis = new Predis\Client("tcp://$host:$port");
}
$factory = new LockFactory(new RedisStore($redis));

$answers = function (string $key) use ($factory) {
    $first = $factory->createLock($key, 10);
    $second = $factory->createLock($key, 10);
    step('acquire', fn () => $first->acquire());
    step('acquire by another', fn () => $second->acquire());
    step('acquired', fn () => $first->isAcquired());
    step('acquired by another', fn () => $second->isAcquired());
    step('refresh', fn () => $first->refresh());
    step('release', fn () => $first->release());
    step('release again', fn () => $first->release());

    step('read', fn () => $first->acquireRead());
    step('read by another', fn () => $second->acquireRead());
    step('upgrade while another reads', fn () => $first->acquire());
    step('release by the other', fn () => $second->release());
    step('upgrade', fn () => $first->acquire());
    step('read by another', fn () => $second->acquireRead());
    step('downgrade', fn () => $first->acquireRead());
    step('read by another', fn () => $second->acquireRead());
    step('release', fn () => $first->release());
    step('release by the other', fn () => $second->release());

    $lost = $factory->createLock($key, 0.5);
    step('acquire for 500 ms', fn () => $lost->acquire());
    sleep(1);
    step('acquired after the loss', fn () => $lost->isAcquired());
    step('refresh after the loss', fn () => $lost->refresh());
    step('acquire by another after the loss', fn () => $second->acquire());
    step('refresh when another has it', fn () => $lost->refresh());
    step('release after the loss', fn () => $lost->release());
    step('release by the other', fn () => $second->release());
};

$hold = function (string $key, callable $work) use ($factory) {
    $lock = $factory->createLock($key, 5);
    $lock->acquire(true);
    try {
        $work();
    } finally {
        $lock->release();
    }
};

$attempt = function (string $key) use ($factory) {
    $lock = $factory->createLock($key, 300);
    return $lock->acquire() ? $lock : null;
};

run(array_slice($argv, 4), $answers, $hold, $attempt);
