package data_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
)

const note = `{"Operation":"OperationTypeApply","Who":"anna"}`

// To the commands of every other type, a manual hold or a Terraform lock is a foreign holder: they
// neither fail with WRONGTYPE nor change it.
//
//fault:hash-replaces-manual-hold
func TestNotesAreForeignToOtherTypes(t *testing.T) {
	run := func(k data.Key, line string) []any {
		tx := datatest.World{"k": k}.Begin()
		reply, err := tx.Run(strings.Fields(line)...)
		return []any{reply, err, tx.Changes()[0].Effect}
	}
	for _, line := range []string{
		"hexists k me", "hget k mode", "hgetall k", "hlen k", "hsetnx k me 1", "hincrby k me 1",
		"hset k me 1", "hdel k me",
		"llen k", "lpop k", "rpush k me", "lrem k 0 me", "rpoplpush k other", "ltrim k 1 0",
		"scard k", "sismember k me", "sadd k me", "srem k me",
		"zcard k", "zcount k -inf +inf", "zadd k 1 me", "zpopmin k", "zremrangebyscore k -inf 1", "zrem k me",
		"zinterstore k 1 k", "zinterstore other 1 k",
	} {
		got := run(data.Key{Held: true, Value: note}, line)
		want := run(data.Key{Held: true, Value: note, Foreign: true}, line)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v; want %v", line, got, want)
		}
	}
	got := datatest.World{"k": {Held: true, Value: `{"id":1}`}}.Run(t, "hexists", "k", "me")
	if datatest.Plain(got) != "error WRONGTYPE" {
		t.Errorf("on a Redis client's string: got %v; want WRONGTYPE", got)
	}
}

// A semaphore counts the members of an intersection, which must not omit a foreign holder.
func TestIntersectionRefusesForeignKeys(t *testing.T) {
	w := datatest.World{"k": {Held: true, Value: "lockd", Foreign: true}, "note": {Held: true, Value: note}}
	w.Run(t, "zadd", "z", "1", "me")
	for _, line := range []string{"zinterstore z 2 z k", "zinterstore k 1 z", "zinterstore note 1 z"} {
		_, err := w.Begin().Run(strings.Fields(line)...)
		if err == nil || !strings.Contains(err.Error(), "a native lockd client") {
			t.Errorf("%s: got %v; want a refusal", line, err)
		}
	}
}
