// Package datatest provides an in-memory keyspace for testing commands, and simplifies replies.
package datatest

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A World holds the committed keys.
type World map[string]data.Key

// Begin returns a transaction on the keys.
func (w World) Begin() *data.Tx {
	return &data.Tx{Read: func(name string) (data.Key, error) { return w[name], nil }, Clock: time.Now}
}

// Commit applies a transaction's changes.
func (w World) Commit(tx *data.Tx) {
	for _, c := range tx.Changes() {
		k := c.Was
		switch c.Effect {
		case data.Keeps:
			continue
		case data.Deletes:
			delete(w, c.Name)
			continue
		case data.Puts:
			k.Held, k.Value = true, c.Value
		case data.Ends:
			// Only the expiry changes.
		}
		if c.NewExpiry {
			k.Left = c.TTL
		}
		w[c.Name] = k
	}
}

// Run executes a command. A failed command has no effect.
func (w World) Run(t testing.TB, args ...string) any {
	t.Helper()
	tx := w.Begin()
	reply, err := tx.Run(args...)
	if err != nil {
		t.Fatal(err)
	}
	if _, failed := reply.(data.Error); !failed {
		w.Commit(tx)
	}
	return reply
}

// Plain converts a reply to the form that go-redis returns, reducing errors to their first word.
func Plain(reply any) any {
	reply = data.InRESP2(reply)
	switch v := reply.(type) {
	case data.Status:
		return string(v)
	case data.Error:
		return failure(string(v))
	case []any:
		all := []any{}
		for _, each := range v {
			all = append(all, Plain(each))
		}
		return all
	}
	return reply
}

func failure(text string) string { return "error " + strings.Fields(text)[0] }
