package story

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// request parses a request to the keyspace.
func request(t testing.TB, words []string) string {
	r := &keyspace.Request{}
	if strings.HasPrefix(words[0], "by=") {
		r.By, words = keyspace.Identity(Number(t, words[0], "by=")), words[1:]
	}
	switch kind, rest := words[0], words[1:]; kind {
	case "grant":
		r.Kind = keyspace.Grant
		r.Lease = lease(t, rest[0])
		r.TTL = 10
		if len(rest) > 1 {
			r.TTL = int64(Number(t, rest[1], "ttl="))
		}
	case "revoke":
		r.Kind, r.Lease = keyspace.Revoke, lease(t, rest[0])
	case "look":
		r.Kind, r.Lease = keyspace.TimeToLive, lease(t, rest[0])
	case "renew":
		r.Kind = keyspace.Renew
		for _, id := range rest {
			r.Renewals = append(r.Renewals, keyspace.Renewal{Lease: lease(t, id), By: r.By})
		}
	case "lock": // like etcd's own library
		slash := strings.LastIndexByte(rest[0], '/')
		first := "first:" + rest[0][:slash+1]
		words = []string{"if", "created:" + rest[0] + "=0", "then", "put:" + rest[0] + "@" + rest[0][slash+1:], first, "else",
			"get:" + rest[0], first}
		r.Kind, r.Txn = keyspace.Transact, txn(t, words)
	case "single": // like the Python clients
		r.Kind, r.Txn = keyspace.Transact, txn(t,
			[]string{"if", "created:" + rest[0] + "=0", "then", "put:" + rest[0] + "=mine@" + rest[1], "else", "get:" + rest[0]})
	default:
		r.Kind, r.Txn = keyspace.Transact, txn(t, words)
	}
	return string(fsm.AppendKeyspaceRequest(nil, r))
}

func txn(t testing.TB, words []string) (x keyspace.Txn) {
	part := "then"
	for _, word := range words {
		switch {
		case word == "if" || word == "then" || word == "else":
			part = word
		case part == "if":
			x.If = append(x.If, compare(t, word))
		case part == "then":
			x.Then = append(x.Then, operation(t, word))
		default:
			x.Else = append(x.Else, operation(t, word))
		}
	}
	return x
}

// compare parses FIELD:KEY=VALUE, also with another relation.
func compare(t testing.TB, word string) keyspace.Compare {
	field, rest, _ := strings.Cut(word, ":")
	at := max(strings.IndexAny(rest, "=><!"), 0)
	key, value := rest[:at], rest[at+1:]
	c := keyspace.Compare{Interval: interval(key), Relation: keyspace.Relation(strings.IndexByte("=><!", rest[at]))}
	c.Field = keyspace.Field(slices.Index([]string{"key", "version", "created", "modified", "value", "lease"}, field))
	switch c.Field {
	case keyspace.FieldValue:
		c.Value = value
	case keyspace.FieldVersion, keyspace.FieldLease:
		c.Number = int64(lease(t, value))
	default:
		c.Number = int64(revision(t, value))
	}
	if !c.Valid() {
		t.Fatalf("no comparison: %q", word)
	}
	return c
}

// operation parses one operation; see the package comment.
func operation(t testing.TB, word string) keyspace.Op {
	kind, rest, _ := strings.Cut(word, ":")
	rest, own, _ := strings.Cut(rest, "~")
	rest, barred, _ := strings.Cut(rest, "!")
	key, option, _ := strings.Cut(rest, "@")
	o := keyspace.Op{Kind: keyspace.Get, Interval: interval(key), Barred: len(barred), Own: len(own)}
	switch kind {
	case "get":
		if option != "" {
			o.Range.Revision = revision(t, option)
		}
	case "first", "last": // below the key, in the order of creation
		o.Interval.End = key[:len(key)-1] + "0"
		o.Range = keyspace.Range{Limit: 1, Sort: keyspace.FieldCreated, Order: keyspace.Ascending}
		if kind == "last" {
			o.Range.Order, o.Range.CreatedMax = keyspace.Descending, revision(t, option)-1
		}
	case "put":
		o.Kind = keyspace.Put
		o.Key, o.Value, _ = strings.Cut(key, "=")
		o.Key, o.Value = parseText(t, o.Key), parseText(t, o.Value)
		if option != "" {
			o.Lease = lease(t, option)
		}
	case "delete":
		o.Kind = keyspace.Delete
	default:
		t.Fatalf("no operation: %q", word)
	}
	return o
}

func interval(text string) keyspace.Interval {
	key, end, _ := strings.Cut(text, "..")
	return keyspace.Interval{Key: key, End: end}
}

// revision parses a revision as it is printed: as a token, or 0.
func revision(t testing.TB, word string) keyspace.Revision {
	if word == "0" {
		return 0
	}
	return keyspace.Revision(1<<48 | Number(t, word, "t"))
}

func lease(t testing.TB, word string) keyspace.LeaseID {
	id, err := strconv.ParseInt(word, 16, 64)
	if err != nil {
		t.Fatalf("no lease: %q", word)
	}
	return keyspace.LeaseID(id)
}
