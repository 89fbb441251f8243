// Package remote connects lockapi to a lockd cluster, over gRPC. Import it to open lockd:// URLs:
//
//	import _ "github.com/lockd-io/lockd/lockapi/remote"
//
//	client, err := lockapi.Open(ctx, "lockd://10.0.0.1:7600,10.0.0.2:7600", lockapi.Options{})
//
// Any node can be an endpoint; the client discovers the others from it. With ?spread=1 in the URL,
// the client uses any node rather than the leader. ?ca=FILE enables TLS, and &cert=FILE&key=FILE
// adds a client certificate. The files are reloaded when they change.
//
// To set [Options] in code, call [Open] and pass its Backend to lockapi.New.
//
// With this package imported, the empty URL selects the cluster that the lockd command would use:
// see lockapi.Open.
//
// # Failover
//
// All goroutines and sessions of a [Backend] share one connection, normally to the leader. If that
// node fails, stalls for a few seconds or shuts down, the Backend connects to another and resends
// the pending commands, each of which takes effect at most once. Locks stay held if the client
// reaches a node before its lease expires.
//
// Callers only see a delay, unless their context ends first. The error is then lockapi.ErrUnknown
// if the command might have taken effect, and lockapi.ErrUnavailable otherwise.
//
// # What it never does
//
// It never times out before the caller's context ends. It never uses a node from another cluster,
// unless that cluster was restored from a backup of the client's.
package remote
