package member

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/test/kit/dnstest"
)

// Go 1.26's resolver reports only one error of a lookup's queries, so "no such host" can hide
// a server's failure: see test/external/findings/go-resolver-hides-a-failure.sh.
func TestFailureOutranksNoSuchName(t *testing.T) {
	server, err := dnstest.Listen("127.0.0.1:0", func(name string, typeA bool) ([]string, error) {
		if name == "failing.test" && typeA { // the query for its IPv6 addresses finds no such name
			return nil, errors.New("upstream is down")
		}
		return nil, nil
	})
	require.NoError(t, err)
	defer server.Close()
	lookup := func(ctx context.Context, host string) ([]string, error) {
		return dnscache.LookUpIn(ctx, server.Resolver(), host)
	}
	for names, want := range map[string]bool{
		"missing.test.:1":                 true,
		"failing.test.:1":                 false,
		"missing.test.:1 failing.test.:1": false,
		"failing.test.:1 missing.test.:1": false,
	} {
		for range 100 { // the order of the responses decides which error it is
			_, err := ResolveAll(t.Context(), lookup, strings.Fields(names))
			if err == nil || dnscache.IsNoSuchName(err) != want {
				t.Fatalf("%s: got %v; want it to count as an answer: %v", names, err, want)
			}
		}
	}
}
