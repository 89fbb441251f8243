// Command probe uses one of lockd's features in a loop, for the benchmark "features". It is built
// in earlier commits too, so it imports only documented packages. probe.py and probe.js are its
// twins.
//
// Each measurement is an exchange of lines on standard input and output:
//
//	> FEATURE SIZE SECONDS
//	< ready                     or "lacks", which ends the exchange
//	> start
//	< OPERATIONS CPU-SECONDS    of this process and its children
//	> stop
//	< stopped                   it has released what it had prepared
//
// LOCKD_CONFIG names the cluster.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// The locks that the feature "crowd" keeps busy. Each name ends with the crowd's size.
const (
	queue   = "crowd/queue/"   // a mutex with a value, its holder and the rest waiting
	readers = "crowd/readers/" // all hold it
	permits = "crowd/permits/" // all hold some of permitsLimit
	held    = "crowd/held/"    // a prefix of namesPerMember mutexes for each

	permitsLimit   = 100_000
	namesPerMember = 10
	// ttl keeps renewals out of most measurements.
	ttl = 5 * time.Minute
)

// An operation uses a feature once.
type operation func(ctx context.Context) error

// A workload is a feature, ready to be measured. It has no callers if the interface lacks it.
type workload struct {
	callers []operation // they run concurrently
	undo    operation   // or nil
}

func alone(f operation) workload { return workload{callers: []operation{f}} }

// A preparer is one interface to a lock service.
type preparer func(ctx context.Context, feature string, size int) (workload, error)

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "probe:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	flag.Parse()
	open, known := map[string]func(context.Context, []string) (preparer, error){
		"go": openRemote, "embedded": openEmbedded, "http": openHTTP, "cli": openCLI, "etcd": openEtcd,
	}[flag.Arg(0)]
	if !known {
		return errors.New("usage: probe go|embedded|http|cli|etcd [ARGUMENT...]")
	}
	prepare, err := open(ctx, flag.Args()[1:])
	for in := bufio.NewScanner(os.Stdin); err == nil && in.Scan(); {
		err = exchange(ctx, in, prepare)
	}
	return err
}

// exchange serves the request that in has just read.
func exchange(ctx context.Context, in *bufio.Scanner, prepare preparer) error {
	var feature string
	var size int
	var seconds float64
	if _, err := fmt.Sscan(in.Text(), &feature, &size, &seconds); err != nil {
		return err
	}
	w, err := prepare(ctx, feature, size)
	if err != nil {
		return err
	}
	if w.callers == nil {
		fmt.Println("lacks")
		return nil
	}
	if _, err := repeat(ctx, w.callers, 0); err != nil {
		return err
	}
	fmt.Println("ready")
	in.Scan()
	before := cpuSeconds()
	count, err := repeat(ctx, w.callers, time.Duration(seconds*float64(time.Second)))
	if err != nil {
		return err
	}
	fmt.Println(count, cpuSeconds()-before)
	in.Scan()
	if w.undo != nil {
		err = w.undo(ctx)
	}
	fmt.Println("stopped")
	return err
}

// repeat runs each caller at least once, and until the time is up.
func repeat(ctx context.Context, callers []operation, d time.Duration) (int64, error) {
	var count atomic.Int64
	end := time.Now().Add(d)
	err := parallel(len(callers), func(i int) error {
		for {
			count.Add(1)
			if err := callers[i](ctx); err != nil || time.Now().After(end) {
				return err
			}
		}
	})
	return count.Load(), err
}

func parallel(n int, f func(i int) error) error {
	failures := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { failures[i] = f(i) })
	}
	all.Wait()
	return errors.Join(failures...)
}

func cpuSeconds() (sum float64) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var used syscall.Rusage
		_ = syscall.Getrusage(who, &used) // fails only for invalid arguments
		sum += time.Duration(used.Utime.Nano() + used.Stime.Nano()).Seconds()
	}
	return sum
}

// freshNames returns names that have never been used, and that share prefixes as real ones do.
func freshNames(n int) (names []string) {
	for range n {
		names = append(names, fresh())
	}
	return names
}

func fresh() string { return fmt.Sprintf("tenant/%d/order/%x", rand.N(500), rand.Uint64()) }

// freshValue returns a value of size bytes that differs from the last.
func freshValue(size int) string { return fmt.Sprintf("%0*x", size, rand.Uint64()) }

// errorOf drops a result.
func errorOf[T any](_ T, err error) error { return err }
