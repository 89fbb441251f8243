package peers

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A node still finds its peers while DNS is down or slow, and notices when one has moved.
func TestDNSCacheDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer, delay := "10.0.0.1:76", time.Duration(0)
		n := &dnsCache{resolve: func(_ context.Context, name string) []string {
			said := answer
			time.Sleep(delay)
			if said == "" {
				said = name
			}
			return []string{said}
		}}
		for _, c := range []struct {
			what, answer string
			delay        time.Duration
			want         string
			most         time.Duration
		}{
			{"unknown", "", 0, "n1:76", 0},
			{"unknown, and late", "10.0.0.1:76", 2 * time.Second, "10.0.0.1:76", 2 * time.Second},
			{"an error", "", 0, "10.0.0.1:76", 0},
			{"silence", "", 3 * time.Second, "10.0.0.1:76", lookupTimeout},
			{"moved, and late", "10.0.0.2:76", 2 * time.Second, "10.0.0.1:76", lookupTimeout},
			{"the next call", "", 3 * time.Second, "10.0.0.2:76", lookupTimeout},
		} {
			answer, delay = c.answer, c.delay
			began := time.Now()
			got := n.addresses(t.Context(), "n1:76")
			if took := time.Since(began); !slices.Equal(got, []string{c.want}) || took > c.most {
				t.Errorf("%s: %v after %v", c.what, got, took)
			}
			time.Sleep(5 * time.Second)
			synctest.Wait()
		}
	})
}
