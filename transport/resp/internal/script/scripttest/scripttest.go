// Package scripttest runs script workers in-process, for example inside a synctest bubble.
package scripttest

import (
	"io"

	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/worker"
)

// Start starts an in-process worker, which cannot be stopped while it runs a script.
func Start() (*script.Process, error) {
	return Serve(worker.Serve), nil
}

// Serve runs a function as a worker. The function reads the node's messages and must return at the
// end of its input.
func Serve(serve func(in io.Reader, out io.Writer)) *script.Process {
	in, toWorker := io.Pipe()
	fromWorker, out := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer out.Close()
		serve(in, out)
	}()
	return &script.Process{
		In: toWorker, Out: fromWorker,
		Kill:  func() { _, _ = in.Close(), fromWorker.Close() },
		Wait:  func() script.Exit { <-ended; return script.Exit{} },
		Usage: func() script.Usage { return script.Usage{} },
	}
}
