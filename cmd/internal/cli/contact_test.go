package cli

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/remote"
)

func TestContactWaitsForANameToResolve(t *testing.T) {
	unresolved := &remote.UnreachedError{
		Endpoints: []remote.EndpointError{{Endpoint: "lockd:1", Err: &net.DNSError{IsNotFound: true}}},
	}
	for outage, want := range map[time.Duration]error{29 * time.Second: nil, 31 * time.Second: unresolved} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := new(Service).Contact(t.Context(), func(context.Context) error {
				if time.Since(began) < outage {
					return unresolved
				}
				return nil
			})
			require.Equal(t, want, err)
		})
	}
}
