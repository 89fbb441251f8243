package lockapi_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// BenchmarkCycle acquires and releases an uncontended name, with the client calling the state
// machine directly.
func BenchmarkCycle(b *testing.B) {
	for _, kind := range []string{"background", "cancellable"} {
		b.Run(kind, func(b *testing.B) {
			backend := mem.New()
			defer backend.Close()
			c, err := lockapi.New(backend, lockapi.Options{})
			require.NoError(b, err)
			defer c.Close(context.Background())
			ctx, cancel := context.Background(), func() {}
			if kind == "cancellable" {
				ctx, cancel = context.WithCancel(ctx)
			}
			defer cancel()
			m := c.Mutex("name of one's own")
			b.ReportAllocs()
			for b.Loop() {
				g, err := m.Acquire(ctx)
				if err != nil {
					b.Fatal(err)
				}
				if err := g.Release(ctx); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkHeld is a cycle while the session holds many other grants.
func BenchmarkHeld(b *testing.B) {
	backend := mem.New()
	defer backend.Close()
	c, err := lockapi.New(backend, lockapi.Options{})
	require.NoError(b, err)
	ctx := context.Background()
	defer c.Close(ctx)
	for i := range 10_000 {
		if _, err := c.Mutex(strconv.Itoa(i)).Acquire(ctx); err != nil {
			b.Fatal(err)
		}
	}
	m := c.Mutex("one more")
	b.ReportAllocs()
	for b.Loop() {
		g, err := m.Acquire(ctx)
		if err != nil {
			b.Fatal(err)
		}
		if err := g.Release(ctx); err != nil {
			b.Fatal(err)
		}
	}
}
