//go:build external

package redisclients

import (
	"net"
	"testing"

	"github.com/lockd-io/lockd/test/kit/redistest"
)

// An address is where a server listens.
type address struct{ host, port string }

func (a address) String() string { return net.JoinHostPort(a.host, a.port) }

func addressOf(hostPort string) address {
	host, port, _ := net.SplitHostPort(hostPort)
	return address{host, port}
}

// startRedis starts a redis-server without persistence.
func startRedis(t *testing.T) address {
	t.Helper()
	host, port, _ := net.SplitHostPort(redistest.Start(t, false).Address)
	return address{host, port}
}
