// Package dial has what a cluster's two Go clients share when they connect: lockapi/remote for
// sessions, and cluster/plumbing/operator for operators.
package dial

import (
	"context"
	"net"
	"slices"

	"github.com/lockd-io/lockd/internal/rawtcp"
)

// A Func connects to HOST:PORT.
type Func = func(ctx context.Context, address string) (net.Conn, error)

// TCP is the default Func.
func TCP(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", address)
	return rawtcp.Wrap(c), err
}

// Addresses returns where to dial an endpoint that has resolved to these IP:PORTs. Several nodes
// may share a name, and each must be dialed in case another is down. With fewer than two, it
// returns the endpoint itself, which users recognize, and leaves any error to the dial.
func Addresses(endpoint string, resolved []string) []string {
	if len(resolved) < 2 {
		return []string{endpoint}
	}
	return slices.Compact(slices.Sorted(slices.Values(resolved)))
}
