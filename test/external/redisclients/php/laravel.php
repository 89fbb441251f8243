<?php

// The locks of Laravel's cache; the first argument selects the Redis driver.

require_once 'Illuminate/Cache/autoload.php';
require_once 'Illuminate/Redis/autoload.php';
require_once 'Predis/autoload.php';
require_once __DIR__ . '/contract.php';

use Illuminate\Cache\RedisStore;
use Illuminate\Redis\RedisManager;

[, $library, $host, $port] = $argv;
$server = ['host' => $host, 'port' => $port, 'database' => 0];
$cache = new RedisStore(new RedisManager(null, $library, ['default' => $server]), 'laravel_cache');

$answers = function (string $key) use ($cache) {
    $first = $cache->lock($key, 10);
    $second = $cache->lock($key, 10);
    step('get', fn () => $first->get());
    step('get by another', fn () => $second->get());
    step('block by another for a second', fn () => $second->block(1));
    step('release by another', fn () => $second->release());
    step('release', fn () => $first->release());
    step('release again', fn () => $first->release());

    step('get by another', fn () => $second->get());
    step('release in another process', fn () => $cache->restoreLock($key, $second->owner())->release());
    step('get', fn () => $first->get());
    step('force release', fn () => $second->forceRelease());
    step('release after that', fn () => $first->release());

    $endless = $cache->lock($key);
    step('get without an end', fn () => $endless->get());
    step('get by another', fn () => $second->get());
    step('release', fn () => $endless->release());

    $lost = $cache->lock($key, 1); // whole seconds only
    step('get for a second', fn () => $lost->get());
    usleep(1_500_000);
    step('release after the loss', fn () => $lost->release());
    step('get by another after the loss', fn () => $second->get());
    step('release by the other', fn () => $second->release());
};

$hold = fn (string $key, callable $work) => $cache->lock($key, 5)->block(10, $work);

$attempt = function (string $key) use ($cache) {
    $lock = $cache->lock($key, 300);
    return $lock->get() ? $lock : null;
};

run(array_slice($argv, 4), $answers, $hold, $attempt);
