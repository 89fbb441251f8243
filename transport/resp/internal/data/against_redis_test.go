//go:build external

package data_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
)

// TestAgainstRedis sends the same commands to a Redis server and compares the replies.
func TestAgainstRedis(t *testing.T) {
	server := redistest.Start(t, false)
	client := redis.NewClient(&redis.Options{Addr: server.Address, Protocol: 2})
	defer client.Close()
	client.FlushAll(context.Background())
	words := []string{"a", "b", "1", "-1", "2", "10", "0", "1.5", "x y", "inf", "(1", "nx", "xx", "get", "ch", "gt",
		"left", "right", "withscores", "limit", "rev", "byscore", "100000"}
	names := data.Names()
	w, seed := datatest.World{}, rand.Uint64()
	r := rand.New(rand.NewPCG(seed, 0))
	until := time.Now().Add(20 * time.Second)
	n := 0
	for ; time.Now().Before(until); n++ {
		name := names[r.IntN(len(names))]
		switch name {
		case "keys", "time", "delex", "delifeq", "pexpiretime", "expiretime", "pexpireat", "expireat", "publish":
			continue
		}
		c, _ := data.Find([]string{name})
		command := []string{name}
		size := c.Arity
		if size < 0 {
			size = -size + r.IntN(4)
		}
		for i := 1; i < size; i++ {
			word := words[r.IntN(len(words))]
			if i <= max(c.First, c.Last) || c.Last == -1 && (i-1)%c.Step == 0 {
				word = fmt.Sprint("k", r.IntN(4))
			}
			command = append(command, word)
		}
		if strings.Contains(name, "expire") && name != "expiretime" &&
			(command[2] == "0" || command[2] == "-1" || slices.Contains(command, "gt") || slices.Contains(command, "lt")) {
			continue // an error here, and dependent on timing
		}
		for i := range command { // a key that expires during the test would be flaky
			if i > 0 && (strings.HasPrefix(name, "p") || strings.HasPrefix(name, "se") || strings.HasPrefix(name, "ge") ||
				strings.HasPrefix(name, "exp")) &&
				slices.Contains([]string{"1", "2", "10"}, command[i]) {
				command[i] = "100000"
			}
		}
		args := make([]any, len(command))
		for i := range command {
			args[i] = command[i]
		}
		want, got := datatest.Result(client.Do(context.Background(), args...)), datatest.Plain(w.Run(t, command...))
		if all, is := got.([]any); is && name == "smembers" { // in any order
			got, want = sortedWords(all), sortedWords(want.([]any))
		}
		if name == "incrbyfloat" { // Redis adds long doubles, so the last digits can differ
			if !reflect.DeepEqual(got, want) { // later commands, such as STRLEN, would see them
				client.Del(context.Background(), command[1])
				w.Run(t, "del", command[1])
			}
			got, want = rounded(got), rounded(want)
		}
		if !reflect.DeepEqual(got, want) && !(strings.Contains(name, "ttl")) {
			t.Errorf("seed %d, command %d, %q: %#v, Redis %#v", seed, n, command, got, want)
			if t.Failed() && n > 0 {
				client.FlushAll(context.Background())
				clear(w)
			}
		}
	}
	t.Log(n, "commands")
}

func rounded(reply any) any {
	text, _ := reply.(string)
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return reply
	}
	return strconv.FormatFloat(n, 'g', 12, 64)
}

func sortedWords(all []any) []string {
	words := make([]string, len(all))
	for i := range all {
		words[i] = fmt.Sprint(all[i])
	}
	slices.Sort(words)
	return words
}
