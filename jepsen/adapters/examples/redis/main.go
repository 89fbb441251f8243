// Command redis is an adapter for SET NX PX on one Redis server, without renewal or tokens.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"os"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/internal/driver"
)

const release = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1]) or 0`

func main() {
	var (
		client  *redis.Client
		ttl     time.Duration
		value   string
		expires time.Time
	)
	ctx := context.Background()
	in := json.NewDecoder(os.Stdin)
	out := json.NewEncoder(os.Stdout)
	for r := (driver.Request{}); in.Decode(&r) == nil; r = (driver.Request{}) {
		var err error
		response := driver.Response{ID: r.ID, OK: true}
		switch r.Op {
		case "describe":
			response.Service = &driver.Service{
				Name: "Redis", Servers: 1, Start: `exec redis-server --dir "$DATA" --protected-mode no`,
			}
		case "connect":
			client = redis.NewClient(&redis.Options{Addr: r.Endpoints[0] + ":6379"})
			ttl = time.Duration(r.TTLMillis) * time.Millisecond
		case "acquire":
			value, expires = rand.Text(), time.Now().Add(ttl*9/10) // counted from before the request
			response.OK, err = client.SetNX(ctx, "lock", value, ttl).Result()
		case "check":
			response.OK = time.Now().Before(expires)
		case "release":
			response.OK, err = client.Eval(ctx, release, []string{"lock"}, value).Bool()
		}
		if err != nil {
			response = driver.Response{ID: r.ID, Error: "unavailable", Message: err.Error()}
		}
		_ = out.Encode(response) // fails only if the suite has exited
	}
}
