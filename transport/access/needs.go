package access

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/transport/usage"
)

// A Scope says on which names an action needs its rights.
type Scope uint8

const (
	_ Scope = iota
	// Anybody: everybody may do it, also without a certificate or token.
	Anybody
	// Known: whoever has any right at all.
	Known
	// Somewhere: whoever has the rights on some name.
	Somewhere
	// Named: the rights on each name, or each range of names, that the request has; on some name if it has none.
	Named
	// Everywhere: the rights on all names.
	Everywhere
)

// A Need says who may do an action.
type Need struct {
	Protocol string
	Action   string // as protocols, the audit log and the documentation call it
	Rights   Rights // all of them
	Scope    Scope
	Act      bool // of an operator: the audit log also has those that are allowed, with their outcome
	// Rank says how much of the quotas of one node the client may use for it.
	Rank usage.Rank
}

// Needs are those of all actions.
func Needs() []Need {
	var all []Need
	for _, row := range table() {
		for _, action := range row.actions {
			act := strings.HasPrefix(action, "/lockd.v1.Operator/") || slices.Contains(httpActs(), action)
			need := Need{Protocol: row.protocol, Action: action, Rights: row.rights, Scope: row.scope, Act: act, Rank: usage.Urgent}
			switch {
			case slices.Contains(waiting(), action):
				need.Rank = usage.Ordinary
			case act, slices.Contains(forOperators(), action):
				need.Rank = usage.Operator
			}
			all = append(all, need)
		}
	}
	return all
}

// httpActs are the acts of operators over HTTP.
func httpActs() []string {
	return []string{"POST /v1/locks/{name}/force-release", "POST /v1/leader", "POST /v1/sessions/{id}/end", "POST /v1/identities/{identity}/end"}
}

// forOperators are further actions that operators need when clients have used up their quotas.
func forOperators() []string {
	return []string{"/lockd.v1.Lockd/Status", "GET /healthz", "GET /readyz", "GET /metrics", "GET /v1/status", "GET /v1/sessions"}
}

// waiting are the actions that last until something happens.
func waiting() []string {
	return []string{
		"/lockd.v1.Lockd/Watch", "/lockd.v1.Operator/Hold", "GET /v1/events", "GET /v1/overview", "/etcdserverpb.Watch/Watch", "/v3lockpb.Lock/Lock",
		"/v3electionpb.Election/Campaign", "/v3electionpb.Election/Observe",
	}
}

// A row has actions that need the same.
type row struct {
	protocol string
	rights   Rights
	scope    Scope
	actions  []string
}

// table has all actions. What is not here is not served.
func table() []row {
	return []row{
		// The commands of sessions, as fsm.Op names them. Whoever has shown a session's secret may always give things up.
		{"lockd", Acquire, Somewhere, []string{"open"}},
		{"lockd", 0, Known, []string{"resume", "attach", "renew", "extend"}},
		{"lockd", Acquire, Named, []string{"acquire", "store"}},
		{"lockd", 0, Anybody, []string{"release", "abandon", "close"}},

		{"gRPC", 0, Anybody, []string{"/lockd.v1.Lockd/Stream"}},
		{"gRPC", Read, Named, []string{"/lockd.v1.Lockd/Inspect", "/lockd.v1.Lockd/Watch"}},
		{"gRPC", 0, Known, []string{"/lockd.v1.Lockd/Status"}},
		{"gRPC", Release, Named, []string{"/lockd.v1.Operator/ForceRelease"}},
		{"gRPC", Acquire, Named, []string{"/lockd.v1.Operator/Hold"}},
		{"gRPC", 0, Known, []string{"/lockd.v1.Operator/Free"}}, // of one's own lock, as the next row of HTTP
		{"gRPC", Acquire | Release, Named, []string{"/lockd.v1.Operator/Free of another"}},
		{"gRPC", Admin, Everywhere, []string{
			"/lockd.v1.Operator/ChangeMembers", "/lockd.v1.Operator/Finalize", "/lockd.v1.Operator/SaveSnapshot", "/lockd.v1.Operator/RestoreSnapshot",
		}},

		{"HTTP", 0, Known, []string{"GET /"}},
		{"HTTP", 0, Anybody, []string{"GET /healthz", "GET /readyz", "GET /health", "GET /version"}},                             // two as etcd has them
		{"HTTP", 0, Anybody, []string{"GET /ui", "GET /ui/{file}"}},                                                              // only the program; what it shows comes from the other paths
		{"HTTP", 0, Known, []string{"GET /metrics", "GET /v1/status", "GET /v1/overview", "GET /v1/advice", "GET /v1/findings"}}, // the last three leave out the names that the client may not read
		{"HTTP", Read, Named, []string{"GET /v1/locks", "GET /v1/locks/{name}", "GET /v1/events"}},
		{"HTTP", Acquire, Named, []string{"POST /v1/locks/{name}/acquire", "POST /v1/locks/{name}/extend", "POST /v1/locks/{name}/store"}},
		{"HTTP", Acquire, Named, []string{"LOCK /v1/terraform/{name}"}},
		{"HTTP", 0, Known, []string{"POST /v1/locks/{name}/release", "UNLOCK /v1/terraform/{name}"}}, // who has lost the right to a name can still give up a lock
		{"HTTP", Acquire | Release, Named, []string{"UNLOCK /v1/terraform/{name} of another"}},
		{"HTTP", Release, Named, []string{"POST /v1/locks/{name}/force-release"}},
		{"HTTP", Admin, Everywhere, []string{"POST /v1/leader", "GET /v1/sessions", "POST /v1/sessions/{id}/end", "POST /v1/identities/{identity}/end"}},
		{"HTTP", Acquire, Somewhere, []string{"POST /v1/sessions"}},
		{"HTTP", 0, Known, []string{"POST /v1/sessions/{id}/renew"}},
		{"HTTP", 0, Anybody, []string{"DELETE /v1/sessions/{id}"}},

		// Of etcd's clients. The names are keys, and locks whose queue they are in.
		{"etcd", Read, Named, []string{"/etcdserverpb.KV/Range"}},
		{"etcd", Acquire, Named, []string{"/etcdserverpb.KV/Put", "/etcdserverpb.KV/DeleteRange"}},
		{"etcd", Acquire | Release, Named, []string{
			"/etcdserverpb.KV/Put of another", "/etcdserverpb.KV/DeleteRange of another", // if the key holds a lock, or waits for one
			"/etcdserverpb.KV/DeleteRange of a range",
		}},
		{"etcd", 0, Known, []string{"/etcdserverpb.KV/Txn"}}, // and what its parts need
		{"etcd", Read, Named, []string{"/etcdserverpb.Watch/Watch"}},
		{"etcd", Acquire, Somewhere, []string{"/etcdserverpb.Lease/LeaseGrant"}},
		{"etcd", 0, Known, []string{"/etcdserverpb.Lease/LeaseKeepAlive", "/etcdserverpb.Lease/LeaseRevoke"}}, // of one's own leases
		{"etcd", Read, Named, []string{"/etcdserverpb.Lease/LeaseTimeToLive"}},
		{"etcd", Read, Everywhere, []string{"/etcdserverpb.Lease/LeaseLeases"}},
		{"etcd", Acquire, Named, []string{
			"/v3lockpb.Lock/Lock", "/v3lockpb.Lock/Unlock",
			"/v3electionpb.Election/Campaign", "/v3electionpb.Election/Proclaim", "/v3electionpb.Election/Resign",
		}},
		{"etcd", Read, Named, []string{"/v3electionpb.Election/Leader", "/v3electionpb.Election/Observe"}},
		{"etcd", 0, Known, []string{
			"/etcdserverpb.Cluster/MemberList", "/etcdserverpb.Maintenance/Status", "/etcdserverpb.Maintenance/Alarm",
		}},
		{"etcd", 0, Anybody, []string{"/etcdserverpb.Auth/Authenticate", "/etcdserverpb.Auth/AuthStatus"}},

		// A token that is given as a password.
		{"Redis, etcd", 0, Known, []string{"login"}},

		// Of the Redis protocol. What a script does needs the same as a command that does it.
		{"Redis", Read, Named, []string{"read a key"}},
		{"Redis", Acquire, Named, []string{"write a key that is free or one's own"}},
		{"Redis", Acquire | Release, Named, []string{"write a key of another"}},
		{"Redis", Release, Named, []string{"delete a key of another, or set its end"}},
		{"Redis", 0, Known, []string{"read or delete one's own key"}},
		{"Redis", Script, Somewhere, []string{"run a script"}}, // EVAL, EVALSHA and SCRIPT
		{"Redis", 0, Known, []string{"any other command"}},     // subscribers hear what clients publish, and from lockd only of names that they may read
		{"Redis", 0, Anybody, []string{"AUTH", "HELLO", "QUIT", "RESET"}},
	}
}
