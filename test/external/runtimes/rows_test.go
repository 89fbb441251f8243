package runtimes

// A host is one line of a table in docs/reference.
type host struct {
	name     string   // of its subtest
	title    string   // in the table
	packages []string // whose versions the table lists
	setting  string   // what its users must know; "" if it needs nothing
	rows     []row
}

// A row is one way to run an application in a host.
type row struct {
	name        string
	environment string // from environments.txt; its programs come first in PATH
	build       string // a shell command that must succeed first
	command     string // a shell command. With $PORT it is an HTTP server; $BROKER is a Redis URL
	traits      trait

	// refusal, if set, declares that the first call fails with an error that contains this remedy.
	refusal string
}

// A trait adds a step to a row's trial.
type trait uint

const (
	// single commands are one process, so the trial starts several.
	single trait = 1 << iota
	// preloads means that the first process holds the lock once before it starts its workers.
	preloads
	// cooperative servers run all of a worker's requests in one thread. A holder that computes
	// must not stop the renewals, and a waiter must not stall the worker.
	cooperative
)

func (r row) is(t trait) bool { return r.traits&t != 0 }

// Every command starts this many workers, unless it is single.
const workers = 3
