package fsm

import (
	"bytes"
	"fmt"
	"sort"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Operators see the limit that will be reached first.
func TestFullest(t *testing.T) {
	s := New()
	if percent, limit := s.Fullest(); percent != 0 || limit != "" {
		t.Errorf("an empty machine: %d %%, %s", percent, limit)
	}
	s.quotas.Add(nil, quota.Grants, quota.GrantsMax/2)
	s.quotas.Add(nil, quota.KeyBytes, quota.KeyBytesMax/4*3)
	if percent, limit := s.Fullest(); percent != 75 || !strings.Contains(limit, "Redis") {
		t.Errorf("got %d %%, %s; want a Redis limit, at 75 percent", percent, limit)
	}
}

// TestQuotas: greedy clients exhaust each limited resource, in every possible way. Another client,
// a node and an operator still get what they need, and the rejections name the greedy identity.
func TestQuotas(t *testing.T) {
	for name, c := range map[string]struct {
		resource quota.Resource
		limit    int
		command  func(by, name string) api.Command
	}{
		"sessions": {quota.Sessions, quota.SessionsMax, func(by, name string) api.Command {
			return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: uint64(len(name)), Lo: 100}, TTL: api.Hour, Identity: by}
		}},
		"Redis keys": {quota.Grants, quota.GrantsMax, func(by, name string) api.Command {
			return api.Command{Op: api.OpWrite, Identity: by, Writes: []api.Write{{Name: name, Kind: api.WritePut, Value: "v"}}}
		}},
		"Redis keys of several clients": {quota.Grants, quota.GrantsMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpWrite, Identity: "another",
				Writes: []api.Write{{Name: name, Kind: api.WritePut, Value: "v", Identity: by}},
			}
		}},
		"values of Redis keys": {quota.KeyBytes, quota.KeyBytesMax, func(by, name string) api.Command {
			return api.Command{Op: api.OpWrite, Identity: by, Writes: []api.Write{{Name: name, Kind: api.WritePut, Value: "v"}}}
		}},
		"locks without a session": {quota.Grants, quota.GrantsMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpAcquire, Identity: by, Behalf: api.BehalfNobody, MaxHold: api.Hour,
				Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
			}
		}},
		"waiters without a session": {quota.Waiters, quota.WaitersMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpAcquire, Identity: by, Behalf: api.BehalfNobody, MaxHold: api.Hour, Wait: api.Hour, Owner: name,
				Specs: []api.LockSpec{{Name: "held", Kind: api.KindLock, Mode: api.Exclusive}},
			}
		}},
		"etcd keys": {quota.Pairs, quota.PairsMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpKeyspace, Identity: by, Body: string(AppendKeyspaceRequest(nil, thenRequest(put(name+"/x", "v", 0)))),
			}
		}},
		"etcd values": {quota.PairBytes, quota.PairBytesMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpKeyspace, Identity: by, Body: string(AppendKeyspaceRequest(nil, thenRequest(put(name+"/x", "v", 0)))),
			}
		}},
		"etcd leases": {quota.Leases, quota.LeasesMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpKeyspace, Identity: by,
				Body: string(AppendKeyspaceRequest(nil, &keyspace.Request{Kind: keyspace.Grant, TTL: 60})),
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s, seq := New(), api.Seq(0)
			do := func(c api.Command) api.Result {
				seq++
				if c.Op.BySession() {
					c.Session = 1
					c.Seq = seq
					c.Mark = seq
				}
				return s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []api.Command{c}})[0].Result
			}
			refused := func(r api.Result) string {
				if r.Status == api.StatusOK && r.KeyspaceResponse() != "" {
					if a, err := DecodeKeyspaceResponse(r.KeyspaceResponse()); err != nil || a.Code != keyspace.OK {
						return fmt.Sprint(a.Name, err)
					}
				}
				if r.Status == api.StatusOK || r.Status == api.StatusQueued {
					return ""
				}
				return fmt.Sprintf("%v %s %s", r.Status, r.Limit, r.Allowance().Identity)
			}
			do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour}) // a node
			do(api.Command{
				Op: api.OpAcquire, Behalf: api.BehalfNobody, MaxHold: api.Hour,
				Specs: []api.LockSpec{{Name: "held", Kind: api.KindLock, Mode: api.Exclusive}},
			})
			for i := range 50 { // as many as they can have
				by := s.quotas.Identify(fmt.Sprint("greedy", i))
				s.quotas.Add(by, c.resource, quota.Share(s.quotas.Total(c.resource), c.limit))
			}
			if why := refused(do(c.command("greedy0", "a"))); !strings.Contains(why, "greedy0") {
				t.Errorf("a client with all that it may have gets more, or does not learn why: %s", why)
			}
			if why := refused(do(c.command("modest", "ab"))); why != "" {
				t.Errorf("another client: %s", why)
			}
			// cannot happen
			s.quotas.Add(s.quotas.Identify("greedy0"), c.resource, c.limit-c.limit/64-s.quotas.Total(c.resource))
			if why := refused(do(c.command("late", "abc"))); why == "" {
				t.Error("a client has a part of the reserve")
			}
			operator := c.command("", "abcd")
			for i := range operator.Writes {
				operator.Writes[i].Identity, operator.Identity = "", ""
			}
			if why := refused(do(operator)); why != "" {
				t.Errorf("an operator: %s", why)
			}
		})
	}
}

// TestChainedWritesAddNoKeys: a node commits the scripts of several clients in one command. Keys
// that they set again are no more keys, and what one client adds does not count for another.
func TestChainedWritesAddNoKeys(t *testing.T) {
	set := func(name, by string, token api.Token) api.Write {
		return api.Write{Name: name, Kind: api.WritePut, Value: "v", Identity: by, Token: token}
	}
	again := func(name, by string) api.Write {
		return api.Write{Name: name, Kind: api.WritePut, Value: "w", Identity: by, Chained: true}
	}
	remove := api.Write{Name: "a", Kind: api.WriteDelete, Chained: true}
	for _, resource := range []quota.Resource{quota.Grants, quota.KeyBytes} {
		for name, c := range map[string]struct {
			writes  func(a api.Token) []api.Write
			refused bool
		}{
			"set again": {func(a api.Token) []api.Write {
				return []api.Write{set("a", "full", a), again("a", "full"), again("a", "full")}
			}, false},
			"deleted and set again": {func(a api.Token) []api.Write {
				return []api.Write{set("a", "full", a), remove, again("a", "full")}
			}, false},
			"new": {func(a api.Token) []api.Write { return []api.Write{set("a", "full", a), set("b", "full", 0)} }, true},
			"one has room for 2": {func(a api.Token) []api.Write {
				return []api.Write{set("b", "other", 0), set("c", "other", 0), set("d", "last", 0), set("e", "last", 0)}
			}, false},
			"but not for 3": {func(a api.Token) []api.Write {
				return []api.Write{set("b", "other", 0), again("b", "other"), set("c", "other", 0), set("d", "other", 0)}
			}, true},
		} {
			t.Run(fmt.Sprint(resource.Name(), " ", name), func(t *testing.T) {
				s := New()
				s.Apply(1, 1, &Entry{Term: 1, Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour}}})
				write := func(all ...api.Write) api.Result {
					seq := api.Seq(s.Applied())
					command := api.Command{Op: api.OpWrite, Session: 1, Seq: seq, Mark: seq, Writes: all}
					return s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []api.Command{command}})[0].Result
				}
				a := write(set("a", "full", 0)).Token
				limit := quota.GrantsMax
				if resource == quota.KeyBytes {
					limit = quota.KeyBytesMax
				}
				s.quotas.Add(s.quotas.Identify("full"), resource, 5)
				most := sort.Search(limit, func(others int) bool { return quota.Share(others, limit) <= 2 })
				s.quotas.Add(s.quotas.Identify("most"), resource, most-s.quotas.Total(resource))
				if r := write(c.writes(a)...); (r.Status == api.StatusLimit) != c.refused {
					t.Errorf("got %v %s; want StatusLimit: %t", r.Status, r.Allowance().Identity, c.refused)
				}
			})
		}
	}
}

// Whichever two kinds of things an identity has, a snapshot restores them into one account. Jobs
// name their identity, whereas the other records number it.
//
//fault:identity-has-two-objects
func TestSnapshotKeepsAccounts(t *testing.T) {
	const identities = 600 // more than the table caches
	inKeyspace := func(r *keyspace.Request) api.Command {
		return api.Command{Op: api.OpKeyspace, Body: string(AppendKeyspaceRequest(nil, r))}
	}
	kinds := map[string]func(name string, n uint64) api.Command{
		"session": func(_ string, n uint64) api.Command {
			return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: n}, TTL: api.Hour}
		},
		"Redis key": func(name string, _ uint64) api.Command {
			return api.Command{Op: api.OpWrite, Writes: []api.Write{{Name: name, Kind: api.WritePut, Value: "v"}}}
		},
		"job": func(name string, _ uint64) api.Command {
			return api.Command{Op: api.OpJob, Job: &api.JobReport{Name: name, Action: api.JobExpect, Expect: api.Hour}}
		},
		"etcd key": func(name string, _ uint64) api.Command { return inKeyspace(thenRequest(put(name+"/x", "v", 0))) },
		"etcd lease": func(string, uint64) api.Command {
			return inKeyspace(&keyspace.Request{Kind: keyspace.Grant, TTL: 60})
		},
	}
	for first := range kinds {
		for second := range kinds {
			node := newJobHost(New(), "")
			for i := range identities {
				node.name = fmt.Sprint("client", i)
				for _, kind := range []string{first, second} {
					n := uint64(node.s.applied)
					if r := node.do(kinds[kind](fmt.Sprint("name", n), n)); r.Status != api.StatusOK {
						t.Fatalf("%s of %s: got %v, want ok", kind, node.name, r.Status)
					}
				}
			}
			if _, err := Restore(bytes.NewReader(snapshot(t, node.s))); err != nil {
				t.Errorf("%s and %s: %v", first, second, err)
			}
		}
	}
}

// Clients that come and go, or are only ever rejected, must not make a node grow.
func TestUnusedIdentitiesAreForgotten(t *testing.T) {
	node := newJobHost(New(), "")
	first := node.s.quotas.Identify("first")
	for i := range 600 { // more than the table caches
		node.name = fmt.Sprint("client", i)
		node.do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: uint64(i)}, TTL: api.Hour})
	}
	if node.s.quotas.Identify("first") == first {
		t.Error("the table still has an identity that never used anything; want it forgotten")
	}
}
