package fsm

import (
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// printKeyspace prints all keys and leases.
func printKeyspace(b *strings.Builder, s *State) {
	v := s.View().Keyspace()
	v.AllLeases(func(l *keyspace.Lease) bool {
		look, _ := v.Lease(l.ID)
		fmt.Fprintf(b, "lease %x of %s, %s left\n",
			int64(l.ID), time.Duration(l.TTL)*time.Second, time.Duration(look.Left)*time.Second)
		return true
	})
	v.Pairs(func(p *keyspace.Pair) bool {
		fmt.Fprintf(b, "key %s%s\n", pair(p), [...]string{"", ", a place", ", the lock", ", for another"}[p.Use])
		return true
	})
}

func pair(p *keyspace.Pair) string {
	text := p.Key
	if p.Value != "" {
		text += "=" + p.Value
	}
	text += " " + token(api.Token(p.Created))
	if p.Version > 1 {
		text += fmt.Sprintf(" version %d %s", p.Version, token(api.Token(p.Modified)))
	}
	if p.Lease != 0 {
		text += fmt.Sprintf(" lease %x", int64(p.Lease))
	}
	return text
}

var codes = [...]string{
	"", "lease not found", "lease exists", "key not found", "future revision", "compacted", "read-only",
	"semaphore", "answer too large", "full", "duplicate", "ordinary key", "barred",
}

// response is the response of the keyspace in short.
func response(body string) string {
	a, err := DecodeKeyspaceResponse(body)
	if err != nil {
		return err.Error()
	}
	if a.Code != keyspace.OK {
		return strings.TrimSpace("refused, " + codes[a.Code] + " " + a.Name)
	}
	text := "at " + token(api.Token(a.Revision))
	for _, l := range a.Leases {
		text += fmt.Sprintf(", lease %x %ds of %ds", int64(l.ID), l.Left, l.TTL)
	}
	if a.Results == nil {
		return text
	}
	var all []string
	for _, r := range a.Results {
		var pairs []string
		for i := range r.Pairs {
			pairs = append(pairs, pair(&r.Pairs[i]))
		}
		switch r.Kind {
		case keyspace.Put:
			all = append(all, "put")
		case keyspace.Delete:
			all = append(all, fmt.Sprintf("deleted %d", r.Count))
		default:
			all = append(all, fmt.Sprintf("%d of %d (%s)", len(pairs), r.Count, strings.Join(pairs, ", ")))
		}
	}
	return text + map[bool]string{true: ", then ", false: ", else "}[a.Succeeded] + strings.Join(all, "; ")
}
