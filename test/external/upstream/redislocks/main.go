// Command redislocks runs the Go Redis lock client that its first argument selects. Package
// test/external/redisclients describes the remaining arguments.
package main

import (
	"fmt"
	"os"
	"strconv"
)

// A library is a connected client.
type library struct {
	// lock waits, in the library's own way, for a lock with a five-second TTL. tryLock does not
	// wait, and uses a five-minute TTL. Both return a function that releases the lock.
	lock, tryLock func(key string) (release func() error, err error)
	isRefusal     func(error) bool // reports whether tryLock failed because the lock is held
	answers       func(key string)
}

func main() {
	connect := map[string]func(address string) library{
		"redsync-goredis": redsyncOverGoRedis,
		"redsync-redigo":  redsyncOverRedigo,
		"redsync-rueidis": redsyncOverRueidis,
		"redislock":       redislockClient,
	}
	name := os.Args[1]
	address := os.Args[2] + ":" + os.Args[3]
	scenario := os.Args[4]
	key := os.Args[5]
	rest := os.Args[6:]
	l := connect[name](address)
	switch scenario {
	case "answers":
		l.answers(key)
	case "count":
		l.count(key, rest[0], number(rest[1]))
	case "acquire":
		l.acquire(key, rest[0])
	default:
		panic("unknown scenario " + scenario)
	}
}

func number(text string) int { return must(strconv.Atoi(text)) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// step prints what a caller sees: values and errors.
func step(name string, seen ...any) {
	fmt.Print(name, ":")
	for _, one := range seen {
		if err, ok := one.(error); ok {
			fmt.Printf(" %T", err)
		}
		fmt.Print(" ", one)
	}
	fmt.Println()
}
