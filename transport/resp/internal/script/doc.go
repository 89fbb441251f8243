// Package script runs Redis clients' Lua scripts outside the node's process.
//
// A script is untrusted code that might loop forever, exhaust memory or crash its interpreter, so a
// node never parses or executes Lua itself. A Runner starts worker processes from the node's own
// executable, sends them scripts, and validates their output like any client input.
//
//	resp (eval.go)  calls Runner.Run for one attempt of a script in a transaction
//	batch.go        sends the first runs of many scripts in one write
//	runner.go       picks a worker, and handles its exit
//	worker.go       tracks one worker's scripts and its pipe
//	lane.go         schedules solo scripts fairly among identities
//	account.go      limits how long an identity's scripts can delay other identities
//	watch.go        kills a worker whose script exceeds a limit
//	transaction.go  serves a worker's key reads and adopts its changes
//	frame           defines the messages
//	executor        is the worker's main loop: it reads scripts and sends results
//	interpreter     runs one script in a fresh interpreter state
//
// # A script has no effect until the node commits its changes
//
// A worker receives a script with the values of its keys, and returns a reply and a list of
// changes. If a worker exits for any reason, the node can therefore rerun its scripts without any
// client noticing. A worker runs one script at a time, so only the oldest script without a result
// can be at fault. That script reruns solo, with a worker to itself. If it kills that worker too,
// it has exceeded a limit, and its client gets an error that names the limit.
//
// # Worker sharing
//
// Each identity in a policy has its own worker, up to a limit, and all other clients share one. No
// interpreter state outlives a script, so this separation only guards against interpreter bugs. A
// shared worker never waits for the node: a script that needs a key it was not sent aborts, and
// reruns with that key. A script that lists keys or needs many runs solo and requests them as it
// goes. Solo scripts are scheduled round-robin by identity, with separate workers for short and
// long ones (lane.go). A script that other identities' scripts hold up in a shared worker for
// yieldMax runs solo too, so identities take turns whenever they compete.
//
// An account (account.go) limits the cost that an identity can impose on other identities, however
// many connections it has. For slowTime after a script exceeds a limit, its connection runs all
// scripts solo, and its identity no longer shares a worker with well-behaved identities.
//
// A worker cannot access files, sockets or other processes: seccomp allows only the system calls
// that it needs, which exclude open. That leaves nothing for Landlock to deny.
//
// # Embedding a node
//
// The node re-executes its own program, so the main function must call worker.Main first, and
// Options.Start must be Self. Otherwise scripts fail with an error, and everything else works.
package script
