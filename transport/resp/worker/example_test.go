package worker_test

import (
	"fmt"

	"github.com/lockd-io/lockd/transport/resp/worker"
)

// This is the beginning of a program's main function.
func Example() {
	worker.Main() // never returns in a worker process
	fmt.Println("not a worker: parse flags and open the node")
	// Output: not a worker: parse flags and open the node
}
