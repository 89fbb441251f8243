// Command redis is an adapter for SET NX PX on one Redis server, without renewal or tokens.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

const release = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1]) or 0`

type request struct {
	ID        int64    `json:"id"`
	Op        string   `json:"op"`
	Endpoints []string `json:"endpoints"`
	TTLMillis int64    `json:"ttl_ms"`
}

type object = map[string]any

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
	for r := (request{}); in.Decode(&r) == nil; r = (request{}) {
		var err error
		response := object{"id": r.ID, "ok": true}
		switch r.Op {
		case "describe":
			response["service"] = object{
				"name": "Redis", "servers": 1, "start": `exec redis-server --dir "$DATA" --protected-mode no`,
			}
		case "connect":
			client = redis.NewClient(&redis.Options{Addr: r.Endpoints[0] + ":6379"})
			ttl = time.Duration(r.TTLMillis) * time.Millisecond
		case "acquire":
			value, expires = rand.Text(), time.Now().Add(ttl*9/10) // counted from before the request
			response["ok"], err = client.SetNX(ctx, "lock", value, ttl).Result()
		case "check":
			response["ok"] = time.Now().Before(expires)
		case "release":
			response["ok"], err = client.Eval(ctx, release, []string{"lock"}, value).Bool()
		}
		if err != nil {
			response = object{"id": r.ID, "error": "unavailable", "message": err.Error()}
		}
		_ = out.Encode(response) // fails only if the suite has exited
	}
}
