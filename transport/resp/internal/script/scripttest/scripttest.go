// Package scripttest runs script workers in-process, for example inside a synctest bubble.
package scripttest

import (
	"io"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/resp/internal/script/executor"
)

// Start starts an in-process worker, which cannot be stopped while it runs a script. It has no
// sandbox, and reports the CPU time of its scripts as zero.
func Start() (*script.Process, error) {
	noTime := func() time.Duration { return 0 }
	return Serve(func(in io.Reader, out io.Writer) { executor.Serve(in, out, "", noTime) }), nil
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
