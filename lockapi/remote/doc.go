// Package remote is the client side of a lockd cluster: a backend.Backend that sends commands
// to a node by gRPC.
//
//	import _ "github.com/lockd-io/lockd/lockapi/remote"
//
//	client, err := lockapi.Open(ctx, "lockd://10.0.0.1:7600,10.0.0.2:7600", lockapi.Options{})
//
// or, as a Backend, remote.Open([]string{"10.0.0.1:7600"}, remote.Options{}). Any node can be an
// endpoint; the client discovers the others from it. With ?spread=1 in the URL, the client uses any
// node rather than the leader. ?ca=FILE enables TLS, and &cert=FILE&key=FILE adds a client
// certificate. The files are reloaded when they change.
//
// With this package imported, the empty URL selects the cluster that the lockd command would use:
// see lockapi.Open.
//
// # One stream
//
// A Backend has one gRPC stream to one node, shared by all its goroutines and sessions. Do encodes
// its command as the log will store it, keeps it in a pending table, and appends it to a buffer.
// One goroutine sends the buffer as a frame, and another reads responses and wakes the callers. A
// call needs no goroutine or timer of its own.
//
// # Failover
//
// A link is a connection to a node, together with its stream. The Backend replaces it when:
//
//   - the connection breaks;
//   - a command is pending and nothing has arrived for a second, not even the response to a health
//     check, or only such responses have arrived for four seconds. A link with sessions but no
//     pending commands sends a health check after two idle seconds;
//   - the node has had no leader for four seconds;
//   - a command is stuck: a caller has called Do for it again, and either later commands have got
//     responses or nothing has arrived at all;
//   - the node is shutting down;
//   - the cluster's policy no longer recognizes the link's token or certificate, and the client has
//     a new one.
//
// Some of these timeouts grow with the number of sessions, or after consecutive failures.
//
// The Backend then dials all endpoints a few milliseconds apart, preferring the leader. It
// reattaches the sessions in use and resends every pending command unchanged, which is always safe.
// Callers only see a delay, unless their context ends first: then the error is ErrUnknown if the
// command may have taken effect, and ErrUnavailable otherwise.
//
// If the node reports another leader, the Backend connects to it and keeps using the old link until
// the new one is ready. If the node is overloaded, the Backend keeps the link and returns the
// error; lockapi.Client retries after the delay that the node asked for.
//
// # What it never does
//
// It never times out before the caller's context ends. It never decides that a session has ended;
// only the state machine does. It never sends a session's commands before the node has accepted the
// session's secret. It never uses a node from another cluster, unless that cluster was restored
// from a backup of the client's.
package remote
