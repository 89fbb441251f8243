package capability_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/capability"
	_ "github.com/lockd-io/lockd/lockapi/mem"
)

// A program that needs a replicated service refuses to start with a URL for tests.
func Example() {
	need := capability.Set{Fencing: true, Survives: capability.SurvivesMinority}
	_, err := lockapi.Open(context.Background(), "mem://test", lockapi.Options{Require: need})
	fmt.Println(errors.Is(err, lockapi.ErrUnsupported))
	// Output: true
}
