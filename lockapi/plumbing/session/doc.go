// Package session implements the client side of a session: it numbers commands, retries them until
// they get a response, renews the lease, and decides by the local clock which grants are still
// valid. Applications use it through lockapi, and nodes through transport/serving/agent.
//
// A Client owns a sequence of Sessions: when one ends, the next command opens another. The files
// follow the life of a command:
//
//	request.go   validates an acquire (check.go), and repeats it in the next session
//	issue.go     assigns a sequence number from the window
//	send.go      sends the same command until there is a response, or retry.go gives up
//	diagnose.go  logs and names what it keeps retrying
//	acquire.go   turns a response or an event (event.go) into a Grant
//	abandon.go   withdraws an acquire whose context has ended
//	release.go   releases a grant: release_pending.go without waiting, and release_orphan.go one
//	             that no caller has
//	conclude.go  decides what a function's release adds to its result
//	detach.go    hands a lock on with a ticket, takes it over, or withdraws an unanswered detach
//	renew.go     renews the session, without a goroutine if the backend can
//	expire.go    ends grants at the deadlines that package lease computes
//	interrupt.go makes them valid again if the service has kept them through an outage
//	retain.go    keeps their locks until the work has stopped; drain.go does so at a close
//	leader.go    resigns for a leader that has stopped
//	grant.go     checks a grant, whose states are in grant_state.go; context.go cancels its contexts
//	nesting.go   stops what is nested in a lost grant
//	recall.go    notifies holders that their lock is wanted
//	delegate.go  sends commands on behalf of clients that have no session engine
//
// The engine never waits for a backend under a mutex, and never has more commands in flight
// than the state machine's window. It returns the errors of package backend, without context: its
// callers add the operation and the name. lockapi documents what each exported call promises.
package session
