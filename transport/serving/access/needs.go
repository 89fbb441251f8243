package access

import (
	"slices"

	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A Scope defines the names on which an action needs its rights.
type Scope uint8

const (
	_ Scope = iota
	// Public actions are open to every client, even without credentials.
	Public
	// Known actions need any right at all.
	Known
	// Somewhere actions need the rights on at least one name.
	Somewhere
	// Named actions need the rights on every name or range in the request, or on at least one name
	// if the request has none.
	Named
	// Everywhere actions need the rights on all names.
	Everywhere
)

// A Need is what an action requires of its caller.
type Need struct {
	Protocol string
	Action   string // its name in protocols, the audit log and the documentation
	Rights   Rights // all are required
	Scope    Scope
	Act      bool // an operator action, audited with its outcome even when allowed
	// Rank determines how much of its per-node quotas the client may use for the action.
	Rank usage.Rank
}

// Needs returns the requirements of all actions.
func Needs() []Need {
	var all []Need
	for _, row := range table() {
		for _, action := range row.actions {
			act := slices.Contains(acts(), action)
			need := Need{
				Protocol: row.protocol, Action: action, Rights: row.rights, Scope: row.scope, Act: act, Rank: usage.Urgent,
			}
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

// acts returns the operator actions.
func acts() []string {
	return []string{
		"POST /v1/locks/{name}/revoke", "POST /v1/locks/{name}/ask", "POST /v1/locks/{name}/hold",
		"POST /v1/locks/{name}/free", "POST /v1/members", "POST /v1/upgrade/finalize", "POST /v1/backup",
		"POST /v1/restore", "POST /v1/sessions/{id}/end", "POST /v1/identities/{identity}/end", "POST /v1/fleet/recover",
	}
}

// forOperators returns further actions that operators need when clients have exhausted their
// quotas.
func forOperators() []string {
	return []string{"/lockd.v1.Lockd/Status", "GET /healthz", "GET /readyz", "GET /metrics", "GET /v1/status",
		"GET /v1/sessions"}
}

// waiting returns the actions that can block indefinitely.
func waiting() []string {
	return []string{
		"/lockd.v1.Lockd/Watch", "POST /v1/locks/{name}/hold", "GET /v1/events", "GET /v1/overview",
		"/etcdserverpb.Watch/Watch", "/v3lockpb.Lock/Lock",
		"/v3electionpb.Election/Campaign", "/v3electionpb.Election/Observe",
	}
}

// A row lists actions with the same requirements.
type row struct {
	protocol string
	rights   Rights
	scope    Scope
	actions  []string
}

// table lists all actions. Any other action is rejected.
func table() []row { //nolint:funlen // it is only data
	return []row{
		// Session commands, named as in api.Op. A client with a session's secret may always
		// release.
		{"lockd", Acquire, Somewhere, []string{"open"}},
		{"lockd", 0, Known, []string{"attach", "renew", "extend", "keep"}},
		{"lockd", Acquire, Named, []string{"acquire", "detach", "finish", "store", "job"}},
		{"lockd", 0, Public, []string{"release", "abandon", "close"}},

		{"gRPC", 0, Public, []string{"/lockd.v1.Lockd/Stream"}},
		{"gRPC", Read, Named, []string{"/lockd.v1.Lockd/Inspect", "/lockd.v1.Lockd/Watch"}},
		{"gRPC", 0, Known, []string{"/lockd.v1.Lockd/Status"}},

		{"HTTP", 0, Known, []string{"GET /"}},
		// the last two are etcd's
		{"HTTP", 0, Public, []string{"GET /healthz", "GET /readyz", "GET /health", "GET /version"}},
		// static files only; the data comes from other paths
		{"HTTP", 0, Public, []string{"GET /ui", "GET /ui/{file}"}},
		// all but the status omit names that the client cannot read
		{"HTTP", 0, Known, []string{"GET /metrics", "GET /v1/status", "GET /v1/overview", "GET /v1/findings",
			"GET /v1/members/{id}/ok-to-stop"}},
		{"HTTP", Read, Named, []string{"GET /v1/locks", "GET /v1/locks/{name}", "GET /v1/events", "GET /v1/jobs/{name}"}},
		{"HTTP", Read, Somewhere, []string{"GET /v1/jobs"}}, // omits names that the client cannot read
		// Asking does to a holder what waiting for its lock does.
		{"HTTP", Acquire, Named, []string{"POST /v1/locks/{name}/acquire", "POST /v1/locks/{name}/extend",
			"POST /v1/locks/{name}/store", "POST /v1/locks/{name}/ask", "POST /v1/locks/{name}/hold"}},
		{"HTTP", Acquire, Named, []string{"POST /v1/locks/{name}/detach", "POST /v1/tickets/resume",
			"POST /v1/tickets/discard"}},
		{"HTTP", Acquire, Named, []string{"LOCK /v1/terraform/{name}"}},
		// a client that lost its right to a name can still release
		{"HTTP", 0, Known, []string{"POST /v1/locks/{name}/release", "POST /v1/locks/{name}/free",
			"UNLOCK /v1/terraform/{name}"}},
		{"HTTP", Acquire | Release, Named, []string{"POST /v1/locks/{name}/free (other holder)",
			"UNLOCK /v1/terraform/{name} (other holder)"}},
		{"HTTP", Release, Named, []string{"POST /v1/locks/{name}/revoke"}},
		{"HTTP", Admin, Everywhere, []string{"POST /v1/members", "POST /v1/upgrade/finalize", "POST /v1/restore",
			"GET /v1/sessions", "POST /v1/sessions/{id}/end", "POST /v1/identities/{identity}/end", "POST /v1/fleet/recover"}},
		{"HTTP", Backup, Everywhere, []string{"POST /v1/backup"}},
		{"HTTP", Acquire, Somewhere, []string{"POST /v1/sessions"}},
		{"HTTP", 0, Known, []string{"POST /v1/sessions/{id}/renew"}},
		{"HTTP", 0, Known, []string{"GET /v1/stream"}}, // plus what its session commands need
		{"HTTP", 0, Public, []string{"DELETE /v1/sessions/{id}"}},

		// For etcd, the names are keys, and the locks whose queues contain them.
		{"etcd", Read, Named, []string{"/etcdserverpb.KV/Range"}},
		{"etcd", Acquire, Named, []string{"/etcdserverpb.KV/Put", "/etcdserverpb.KV/DeleteRange"}},
		{"etcd", Acquire | Release, Named, []string{
			// if the key holds or waits for a lock
			"/etcdserverpb.KV/Put (other holder)", "/etcdserverpb.KV/DeleteRange (other holder)",
			"/etcdserverpb.KV/DeleteRange of a range",
		}},
		{"etcd", 0, Known, []string{"/etcdserverpb.KV/Txn"}}, // plus what its operations need
		{"etcd", Read, Named, []string{"/etcdserverpb.Watch/Watch"}},
		{"etcd", Acquire, Somewhere, []string{"/etcdserverpb.Lease/LeaseGrant"}},
		// for one's own leases
		{"etcd", 0, Known, []string{"/etcdserverpb.Lease/LeaseKeepAlive", "/etcdserverpb.Lease/LeaseRevoke"}},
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
		{"etcd", 0, Public, []string{"/etcdserverpb.Auth/Authenticate", "/etcdserverpb.Auth/AuthStatus"}},

		// An auth token sent as a password.
		{"Redis, etcd", 0, Known, []string{"login"}},

		// For Redis, a command needs the same rights inside a script as outside.
		{"Redis", Read, Named, []string{"read a key"}},
		{"Redis", Acquire, Named, []string{"write a key that is free or one's own"}},
		{"Redis", Acquire | Release, Named, []string{"write another client's key"}},
		{"Redis", Release, Named, []string{"delete or expire another client's key"}},
		{"Redis", 0, Known, []string{"read or delete one's own key"}},
		{"Redis", Script, Somewhere, []string{"run a script"}}, // EVAL, EVALSHA and SCRIPT
		{"Redis", 0, Known, []string{"any other command"}},     // the node's own messages are filtered by read rights
		{"Redis", 0, Public, []string{"AUTH", "HELLO", "QUIT", "RESET"}},
	}
}
