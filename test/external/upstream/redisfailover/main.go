// Command redisfailover locks and releases with the multi-node Go Redis client that its first
// argument selects. Package test/external/redisclients describes the remaining arguments and the output.
package main

import (
	secret "crypto/rand"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"
)

const (
	ttl    = 30 * time.Second
	script = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end`
)

// A locker is a connected client.
type locker struct {
	lock    func(key, value string) (taken bool, err error) // taken: another client holds it
	release func(key, value string) (answer int64, err error)
}

func main() {
	connect := map[string]func(nodes []string) locker{
		"goredis-single": goredisSingle, "goredis-sentinel": goredisSentinel, "goredis-cluster": goredisCluster,
		"goredis-asking":   goredisAsking,
		"rueidis-sentinel": rueidisSentinel, "rueidis-cluster": rueidisCluster,
		"valkey-sentinel": valkeySentinel, "valkey-cluster": valkeyCluster,
	}
	l := connect[os.Args[1]](strings.Split(os.Args[2], ","))
	for {
		key, value := fmt.Sprint(os.Args[3], "-", rand.IntN(32)), secret.Text()
		asked := time.Now()
		taken, err := l.lock(key, value)
		held := time.Now()
		time.Sleep(5 * time.Millisecond)
		left := time.Now()
		answer := "taken"
		if err == nil && !taken {
			var n int64
			n, err = l.release(key, value)
			answer = fmt.Sprint(n)
		}
		if err != nil {
			answer = strings.ReplaceAll(err.Error(), "\n", " ")
		}
		fmt.Println(asked.UnixMilli(), held.UnixMilli(), left.UnixMilli(), time.Now().UnixMilli(), key, answer)
		time.Sleep(15 * time.Millisecond)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
