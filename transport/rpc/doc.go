// Package rpc serves lockd.v1, the gRPC protocol of package lockapi/remote and the lockd command,
// and gRPC's health and reflection services.
//
// Every node of package [github.com/lockd-io/lockd/cluster/server] serves it. Applications do not
// import this package: server.Config.RegisterGRPC adds their own services to the port.
package rpc

// The protocol, for contributors. Package wire encodes the messages.
//
// # Streams
//
// A client process opens one stream to one node and sends the commands of all its goroutines and
// sessions on it. A frame can hold many commands, in the encoding of the log. The node responds to
// each command as soon as it can, in any order. While one frame is being sent, each side collects
// the next; neither waits for a frame to fill.
//
//	client                               node
//	------                               ----
//	                                     Hello node=n1 leader=n2 at 10.0.0.2:7600
//	Open nonce=.. secret=..
//	                                     Response nonce=.. OK session=7
//	Attach nonce=.. session=7 secret=..
//	                                     Response nonce=.. OK
//	7#1 Acquire "x", 7#2 Acquire "y"
//	                                     Response 7#1 OK grant=31 token=31
//	                                     Response 7#2 QUEUED place=1
//	                                     Granted 7#2 event=1 grant=32 token=32
//	7#3 Release grant=31, seen=1
//	                                     Response 7#3 OK
//
// # Recalls
//
// An Acquire with Notify, or a later Keep, makes a grant accept recalls. Once another request waits
// for its lock, the session gets one Recall event, and acknowledges it with seen like any other.
//
// # Session access
//
// A stream can use a session once an Open or an Attach for it has succeeded on that stream.
// These commands carry the session's secret. Until then, the node rejects the session's other
// commands with REFUSAL_NOT_ATTACHED. The session ID is not enough, because listings reveal it.
// Events go to the stream that attached last.
//
// # When a stream breaks
//
// Open another stream to any node, attach the live sessions, and resend every pending command
// unchanged. No command is lost or executed twice. A refusal says whether the command may have been
// executed.
//
// # Heartbeats
//
// The node responds to an empty frame with an empty frame. That travels on the stream itself,
// because a proxy would send a separate call to any node, and closes streams that are idle.
//
// # Overload
//
// The node stops reading a stream that has InFlightMax pending commands. If a client's identity has
// used up a quota (see package usage), the node rejects its calls with RESOURCE_EXHAUSTED, and its
// acquires and opens with REFUSAL_OVERLOADED. Such a command was not executed, and the refusal says
// when to retry. Renewals, releases and cancellations are accepted up to twice the limit.
//
// # What it does not do
//
// The server makes no locking decisions, does not reorder the backend's outcomes for a session, and
// never logs a secret.
