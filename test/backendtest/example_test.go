package backendtest_test

import (
	"fmt"
	"testing"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/backendtest"
)

// Run needs a *testing.T, so call it from a test of your backend's package.
func ExampleRun() {
	// Declare this as func TestContract(t *testing.T).
	_ = func(t *testing.T) {
		backendtest.Run(t, func(t *testing.T) backend.Backend {
			b := mem.New()
			t.Cleanup(func() { b.Close() })
			return b
		})
	}

	// Run holds the backend to the capabilities that it declares.
	b := mem.New()
	defer b.Close()
	fmt.Println("must serve waiters in FIFO order:", b.Capabilities().Fair)
	// Output:
	// must serve waiters in FIFO order: true
}
