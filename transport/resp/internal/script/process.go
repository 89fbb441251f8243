package script

import (
	"io"
	"time"
)

// A Process is a node's handle on a worker. Self starts a real one; tests supply their own.
type Process struct {
	In  io.WriteCloser // closing it makes an idle worker exit
	Out io.ReadCloser
	// Kill terminates the worker immediately. It can be called more than once.
	Kill func()
	// Wait blocks until the worker exits. It is called once, after Out reaches EOF.
	Wait func() Exit
	// Usage returns the worker's resource usage so far. A field is 0 if the platform does not
	// report it.
	Usage func() Usage
}

// Usage is a worker's resource usage.
type Usage struct {
	CPU    time.Duration
	Memory int64 // resident set size in bytes
}

// An Exit describes how a worker exited.
type Exit struct {
	Crashed bool   // it exited with an error, rather than from a signal
	Reason  string // the first line of its stderr, or its exit status
}
