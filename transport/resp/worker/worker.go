// Package worker is the entry point of the processes that run Redis clients' Lua scripts. Scripts
// are untrusted, so a node never runs them itself: it re-executes its own program as a sandboxed
// worker. A program that sets resp.Protocol.Scripts must therefore begin main, and TestMain, with
//
//	worker.Main()
//
// The program's init functions run in each worker too, without its arguments and environment.
package worker

import (
	"os"

	"github.com/lockd-io/lockd/transport/resp/internal/script/executor"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
)

// Main returns immediately unless a node started this process as a worker. In that case it runs
// scripts and never returns.
//
// Experimental: it can change or be removed in a minor release.
func Main() {
	if len(os.Args) != 1 || os.Args[0] != frame.WorkerName {
		return
	}
	executor.Serve(os.Stdin, os.Stdout, enterSandbox(), cpuTime)
	os.Exit(0) // the node has exited or retired this worker
}
