package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/test/kit/etcdclient"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// These programs do what ./cycle does. Their arguments are a source tree and the endpoints.
const (
	pythonCycle = `
import sys
sys.path.insert(0, sys.argv[1] + "/clients/python/src")
import lockd
lock = lockd.Client(sys.argv[2].split(",")).lock("python")
for _ in sys.stdin:
    try:
        with lock:
            pass
        print(flush=True)
    except Exception as error:
        print(repr(error), flush=True)`

	javascriptCycle = `
const { Client } = require(process.argv[1] + '/clients/javascript/src');
const lock = new Client(process.argv[2].split(',')).lock('javascript');
process.stdin.on('data', async () => {
  console.log(await lock.run(async () => '').catch(error => JSON.stringify(String(error))));
});`
)

// etcdAttempt is short, so that the figure shows etcd's election. Without a deadline, its client
// waits for a request that went to the silent leader long after another member leads.
const etcdAttempt = 200 * time.Millisecond

// lockdSide is a build, with the clients of its source tree.
func lockdSide(ctx context.Context, b *build, source string) (*failoverSide, error) {
	goSource, err := filepath.Abs("tools/bench/cycle/main.go")
	if err != nil {
		return nil, err
	}
	goCycle, err := filepath.Abs(b.binary + "-cycle")
	if err != nil {
		return nil, err
	}
	if _, err := outputOf(ctx, "go", "build", "-C", source, "-o", goCycle, goSource); err != nil {
		return nil, err
	}
	clients := func(all bench.Cluster, follower *bench.Server) []loadgen.Dial {
		return []loadgen.Dial{
			redisCycle(follower.Address),
			cycleProcess(goCycle, all.Endpoints()),
			cycleProcess("python3", "-B", "-c", pythonCycle, source, all.Endpoints()),
			cycleProcess("node", "-e", javascriptCycle, source, all.Endpoints()),
		}
	}
	leader := func(ctx context.Context, c bench.Cluster) (*bench.Server, error) { return c.Leader(ctx) }
	return &failoverSide{name: b.name, service: bench.Lockd(b.binary, nil), leader: leader, clients: clients}, nil
}

// redisCycle is the adapter for a Redis client. Its acquire is a whole cycle. After a failure, it
// uses a new connection and a new key: the node might have closed the one, and kept the other.
func redisCycle(address string) loadgen.Dial {
	return func(dialCtx context.Context) (loadgen.Conn, error) {
		var conn loadgen.Conn
		var mutex loadgen.Mutex // nil while disconnected
		disconnect := func(ctx context.Context) error {
			if mutex == nil {
				return nil
			}
			mutex = nil
			return conn.Close(ctx)
		}
		cycle := func(ctx context.Context) (_ loadgen.Grant, err error) {
			if mutex == nil {
				if conn, err = bench.RedisSetNX(address)(dialCtx); err != nil {
					return loadgen.Grant{}, err
				}
				mutex = conn.Mutex(rand.Text())
			}
			if err := mutex.Cycle(ctx); err != nil {
				return loadgen.Grant{}, errors.Join(err, disconnect(ctx))
			}
			return releasedGrant(), nil
		}
		return loadgen.Conn{Mutex: func(string) loadgen.Mutex { return cycle }, Close: disconnect}, nil
	}
}

// cycleProcess is the adapter for a program like ./cycle. Its acquire is a whole cycle.
func cycleProcess(program string, args ...string) loadgen.Dial {
	return func(ctx context.Context) (loadgen.Conn, error) {
		command := exec.CommandContext(ctx, program, args...)
		command.Env = append(os.Environ(), "LOCKD_CONFIG="+os.DevNull)
		in, err := command.StdinPipe()
		if err != nil {
			return loadgen.Conn{}, err
		}
		out, err := command.StdoutPipe()
		if err != nil {
			return loadgen.Conn{}, err
		}
		process, err := launcher.Start(command)
		if err != nil {
			return loadgen.Conn{}, err
		}
		lines := bufio.NewReader(out)
		cycle := func(context.Context) (loadgen.Grant, error) {
			fmt.Fprintln(in) // if this fails, so does the read
			line, err := lines.ReadString('\n')
			if err != nil {
				process.Kill()
				return loadgen.Grant{}, fmt.Errorf("%s: %w: %s", program, err, process.Output())
			}
			if line != "\n" {
				return loadgen.Grant{}, fmt.Errorf("%s: %s", program, line)
			}
			return releasedGrant(), nil
		}
		kill := func(context.Context) error {
			process.Kill()
			return nil
		}
		return loadgen.Conn{Mutex: func(string) loadgen.Mutex { return cycle }, Close: kill}, nil
	}
}

// releasedGrant is the result of an acquire that was a whole cycle.
func releasedGrant() loadgen.Grant {
	return loadgen.Grant{Lease: loadgen.ReleaseFunc(func(context.Context) error { return nil })}
}

func etcdSide(binary string) *failoverSide {
	clients := func(all bench.Cluster, follower *bench.Server) []loadgen.Dial {
		return []loadgen.Dial{etcdMutex(bench.Cluster{follower}), etcdMutex(all)}
	}
	return &failoverSide{
		name: "etcd", service: bench.Etcd(binary), leader: etcdLeader, clients: clients, attempt: etcdAttempt,
	}
}

func etcdLeader(ctx context.Context, members bench.Cluster) (leader *bench.Server, _ error) {
	client, err := clientv3.New(etcdclient.Config(members.Addresses()))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	err = bench.Retry(ctx, func(ctx context.Context) error {
		for _, leader = range members {
			if s, err := client.Status(ctx, leader.Address); err != nil || s.Leader == s.Header.MemberId {
				return err
			}
		}
		return fmt.Errorf("no leader among %s", members.Endpoints())
	})
	return leader, err
}
