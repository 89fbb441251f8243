//go:build external

package redisclients

import "github.com/lockd-io/lockd/test/kit/installed"

// phpClients are the programs in php/, whose first argument selects the Redis driver. They use
// Debian's packages.
func phpClients() []client {
	symfony, laravel := library{"Symfony Lock", "php-symfony-lock"}, library{"Laravel", "php-illuminate-cache"}
	phpredis, predis := library{"phpredis", "php-redis"}, library{"Predis", "php-nrk-predis"}
	program := func(name, file, argument string, libraries ...library) client {
		return client{name, libraries, installed.DebianVersion, []string{"php", "php/" + file, argument}}
	}
	return []client{
		program("symfony-phpredis", "symfony.php", "phpredis", symfony, phpredis),
		program("symfony-predis", "symfony.php", "predis", symfony, predis),
		program("laravel-phpredis", "laravel.php", "phpredis", laravel, phpredis),
		program("laravel-predis", "laravel.php", "predis", laravel, predis),
	}
}
