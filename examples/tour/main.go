// Command tour shows how two clients' locks interact. Its output is the same with every backend:
//
//	go run ./examples/tour mem://demo
//	go run ./examples/tour local:///dev/shm/locks
//	go run ./examples/tour lockd://127.0.0.1:7600
//	go run ./examples/tour redis://127.0.0.1:6379/0
//	go run ./examples/tour etcd://127.0.0.1:2379
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/etcd"
	_ "github.com/lockd-io/lockd/lockapi/local"
	_ "github.com/lockd-io/lockd/lockapi/mem"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	_ "github.com/lockd-io/lockd/lockapi/remote"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: tour URL")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	anna, bob := open(ctx), open(ctx)
	defer func() {
		_ = anna.Close(ctx)
		_ = bob.Close(ctx)
	}()

	fmt.Println("A mutex has one owner, and the next owner gets a higher token:")
	first := report("anna acquires")(anna.Mutex("tour/mutex").Acquire(ctx))
	report("bob tries")(bob.Mutex("tour/mutex").TryAcquire(ctx))
	waiting := bob.Mutex("tour/mutex").AcquireAsync(ctx)
	release(ctx, first)
	second := report("anna has released; bob was waiting and acquires")(waiting.Result())
	fmt.Println("  bob's token is higher:", second.Token > first.Token)
	report("bob's other goroutine tries")(bob.Mutex("tour/mutex").TryAcquire(ctx))
	release(ctx, second)

	fmt.Println("A mutex is reentrant for its owner:")
	mine := anna.Mutex("tour/mutex").WithReentrantOwner("anna")
	outer := report("anna acquires")(mine.Acquire(ctx))
	inner := report("anna acquires again")(mine.Acquire(ctx))
	release(ctx, outer)
	report("anna releases one of the two; bob tries")(bob.Mutex("tour/mutex").TryAcquire(ctx))
	release(ctx, inner)

	fmt.Println("Readers share a lock, a writer does not:")
	one := report("anna reads")(anna.RWMutex("tour/rw").RAcquire(ctx))
	two := report("bob reads")(bob.RWMutex("tour/rw").RAcquire(ctx))
	report("anna tries to write")(anna.RWMutex("tour/rw").TryAcquire(ctx))
	release(ctx, one, two)

	fmt.Println("A semaphore has a number of permits:")
	most := report("anna takes 2 of 3")(anna.Semaphore("tour/permits", 3).Acquire(ctx, 2))
	report("bob tries to take 2")(bob.Semaphore("tour/permits", 3).TryAcquire(ctx, 2))
	last := report("bob takes 1")(bob.Semaphore("tour/permits", 3).Acquire(ctx, 1))
	release(ctx, most, last)

	fmt.Println("Several locks are acquired together, or not at all:")
	b := report("anna acquires b")(anna.Mutex("tour/b").Acquire(ctx))
	report("bob tries to acquire a and b")(bob.All(lockapi.Exclusive("tour/a"),
		lockapi.Exclusive("tour/b")).TryAcquire(ctx))
	a := report("anna acquires a, which is still free")(anna.Mutex("tour/a").TryAcquire(ctx))
	release(ctx, a, b)

	fmt.Println("A canceled wait leaves nothing behind:")
	held := report("anna acquires")(anna.Mutex("tour/mutex").Acquire(ctx))
	short, stop := context.WithTimeout(ctx, 100*time.Millisecond)
	defer stop()
	report("bob waits for 100 ms")(bob.Mutex("tour/mutex").Acquire(short))
	release(ctx, held)
	// A slow server might still be removing bob from the queue: the error then matches ErrUnknown.
	release(ctx, report("anna acquires again")(anna.Mutex("tour/mutex").Acquire(ctx)))
}

func open(ctx context.Context) *lockapi.Client {
	client, err := lockapi.Open(ctx, os.Args[1], lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// report prints the outcome of an acquire.
func report(what string) func(*lockapi.Grant, error) *lockapi.Grant {
	return func(g *lockapi.Grant, err error) *lockapi.Grant {
		switch {
		case err == nil:
			fmt.Printf("  %s: granted\n", what)
		case errors.Is(err, context.DeadlineExceeded):
			fmt.Printf("  %s: timed out\n", what)
		case errors.Is(err, lockapi.ErrNotAcquired):
			fmt.Printf("  %s: held by another owner\n", what)
		default:
			log.Fatalf("%s: %v", what, err)
		}
		return g
	}
}

func release(ctx context.Context, grants ...*lockapi.Grant) {
	for _, g := range grants {
		if err := g.Release(ctx); err != nil {
			log.Fatal(err)
		}
	}
}
