//go:build external

package redisclients

import (
	"path/filepath"
	"testing"

	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// goClients share one program, whose first argument selects the client.
func goClients(t *testing.T) []client {
	binary := filepath.Join(t.TempDir(), "client")
	servers.Build(t, binary, "../upstream", "./redislocks")
	program := func(name string, libraries ...library) client {
		return client{name, libraries, installed.GoVersion(binary), []string{binary, name}}
	}
	redsync := library{"redsync", "github.com/go-redsync/redsync/v4"}
	goredis := library{"go-redis", "github.com/redis/go-redis/v9"}
	return []client{
		program("redsync-goredis", redsync, goredis),
		program("redsync-redigo", redsync, library{"redigo", "github.com/gomodule/redigo"}),
		program("redsync-rueidis", redsync, library{"rueidis", "github.com/redis/rueidis"}),
		program("redislock", library{"redislock", "github.com/bsm/redislock"}, goredis),
	}
}
