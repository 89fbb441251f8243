package locktest_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/locktest"
)

// A test checks that its code stops when the lock is lost.
func Example() {
	t := new(exampleT) // in a test, its *testing.T
	defer t.end()

	locks := locktest.New(t)
	reindex := locks.Client().Mutex("reindex")
	err := reindex.Do(context.Background(), func(ctx context.Context, _ lockapi.Token) error {
		for page := 1; ctx.Err() == nil; page++ {
			fmt.Println("page", page)
			if page == 2 {
				locks.Lose("reindex")
			}
		}
		return nil
	})
	fmt.Println("lost:", errors.Is(err, lockapi.ErrLost))
	// Output:
	// page 1
	// page 2
	// lost: true
}

// exampleT stands in for *testing.T, which an example does not have.
type exampleT struct{ cleanups []func() }

func (*exampleT) Helper()                           {}
func (*exampleT) Errorf(format string, args ...any) { fmt.Printf(format+"\n", args...) }
func (*exampleT) Fatalf(format string, args ...any) { log.Panicf(format, args...) }
func (t *exampleT) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }

func (t *exampleT) end() {
	for _, f := range slices.Backward(t.cleanups) {
		f()
	}
}
