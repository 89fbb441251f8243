// Command lockd-jepsen tests whether a lock service or a client library keeps its guarantees.
//
//	lockd-jepsen run                   start a cluster, and test it under faults
//	lockd-jepsen test                  test a running cluster or a backend
//	lockd-jepsen adapter PROGRAM       test any other lock service under faults
//	lockd-jepsen client PROGRAM        test a client library
//	lockd-jepsen judge FILE            check a recorded history
//	lockd-jepsen resource ADDRESS      serve a resource that several workloads share
//
// It parses flags and prints results. The tests themselves are in package jepsen.
package main

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	_ "github.com/lockd-io/lockd/lockapi/etcd"  // for --backend etcd://
	_ "github.com/lockd-io/lockd/lockapi/redis" // for --backend redis://
)

func main() {
	logging.Disable() // go-redis would log to stderr in its own format
	// A closed pipe must not lose the report. Child processes would inherit signal.Ignore.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	os.Exit(cli.Execute(newRoot(), os.Args[1:], os.Stdout, os.Stderr, exitBySignal))
}

// exitBySignal terminates this process with the signal that interrupted it, so that a shell's loop
// stops too. It returns on a system where a process cannot signal itself.
func exitBySignal(sig syscall.Signal, _ bool) {
	if self, err := os.FindProcess(os.Getpid()); err == nil && self.Signal(sig) == nil {
		time.Sleep(time.Second) // another thread might receive the signal
	}
}
