// Package remote is the client side of a lockd cluster: a backend.Backend that sends commands
// to a node by gRPC.
//
//	import _ "github.com/lockd-io/lockd/lockapi/remote"
//
//	client, err := lockapi.Open(ctx, "lockd://10.0.0.1:7600,10.0.0.2:7600", lockapi.Options{})
//
// or, as a Backend, remote.Open([]string{"10.0.0.1:7600"}, remote.Options{}). Any node of the
// cluster can be an endpoint; the client learns the others from it. With ?spread=1 in the URL,
// the client uses any node, not only the leader. With ?ca=FILE it uses TLS, and with &cert=FILE&key=FILE
// it has a certificate. The files are read again when they change.
//
// # One stream
//
// A Backend has one gRPC stream to one node: the leader, or any node with Spread. All
// goroutines and sessions of the process share it. Do appends its command to a buffer; one
// goroutine sends the buffer as one frame, and another reads answers and wakes the callers.
// There is no goroutine and no timer per call.
//
// # When to change the node
//
// In this package, a link is a connection to a node with its stream. The Backend replaces it
// when
//
//   - the connection breaks;
//   - nothing was received for a second while a command waits for its answer, not even the
//     answer to a health check, or only such answers for four seconds. While no command waits,
//     but there are sessions, it sends a health check after two seconds without a message;
//   - the node has known no leader for four seconds;
//   - a command is stuck: a caller has called Do for it a second time, and commands that were
//     sent later are answered, or nothing was received;
//   - the node is about to stop;
//   - the cluster's policy no longer knows the client by the token or certificate with which it
//     connected, and the client has another one now.
//
// Some of these times are longer with many sessions, or after several such failures in a row.
//
// Then the Backend tries all endpoints, a few milliseconds apart, and prefers the leader. It
// attaches the sessions that are in use again, and sends every unanswered command again,
// unchanged, which is always safe. Callers only notice a delay, unless their context ends: then
// the error is ErrUnknown if the command may have taken effect, else ErrUnavailable.
//
// If the node says that another one leads, the Backend connects to that one, and uses the old
// link until the new one is ready.
//
// # What it never does
//
// It never gives up before the caller's context ends. It never makes up an answer: only the
// lock machine says that a session has ended. It sends the commands of a session only after the
// node has accepted the session's secret. It never uses a node of another cluster, unless that has
// taken the place of the client's with its backup.
package remote
