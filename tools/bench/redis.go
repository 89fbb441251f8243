package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"slices"

	"github.com/lockd-io/lockd/internal/harness/bench"
	"github.com/lockd-io/lockd/internal/harness/loadgen"
)

// redisTable is the Redis port's budget: the throughput, and each process's CPU time per cycle.
func redisTable(e *bench.Env, now, before *build) bench.Table {
	cases := func(ctx context.Context) (all []bench.Case, _ error) {
		if err := restart(ctx, now, before); err != nil {
			return nil, err
		}
		redis, err := e.Start(ctx, bench.Redis(1, "--appendonly", "yes", "--appendfsync", "always"))
		if err != nil {
			return nil, err
		}
		floor, err := e.Start(ctx, echoService())
		for _, n := range []int{1, 64, 1024} {
			all = append(all, bench.Case{Name: fmt.Sprint(n, " connections"), Contenders: []bench.Contender{
				redisBudget(e, now.name, now.nodes, n),
				redisBudget(e, before.name, before.nodes, n),
				redisBudget(e, "redis-server", redis, n),
				redisBudget(e, "echo server", floor, n),
			}})
		}
		return all, err
	}
	columns := append(slices.Clone(cyclesColumn),
		bench.Column{Name: "us: server"},
		bench.Column{Name: "followers"},
		bench.Column{Name: "scripts"},
		bench.Column{Name: "client"})
	return bench.Table{Name: "redis", Title: "Redis port", Columns: columns, Cases: cases}
}

// redisBudget connects to the only server, or to the leader.
func redisBudget(e *bench.Env, name string, servers bench.Cluster, connections int) bench.Contender {
	return bench.Contender{Name: name, Measure: func(ctx context.Context) (_ []float64, err error) {
		server := servers[0]
		if len(servers) > 1 {
			if server, err = servers.Leader(ctx); err != nil {
				return nil, err
			}
		}
		own := bench.Cluster{server}.Processes()
		followers := slices.DeleteFunc(servers.Processes(), func(pid int) bool { return pid == own[0] })
		plan := loadgen.Plan{Clients: connections, Streams: connections}
		return e.Budget(ctx, plan, bench.RedisSetNX(server.Address), func() []bench.Processes {
			return []bench.Processes{own, followers, own.Children(), {os.Getpid()}}
		})
	}}
}

// echoService runs echo in a process of its own.
func echoService() bench.Service {
	return bench.Service{
		Servers: 1,
		Configure: func(s *bench.Server, _ bench.Cluster) (err error) {
			s.Args = []string{"echo", s.Address}
			s.Program, err = os.Executable()
			return err
		},
		Ready: func(ctx context.Context, address string) error { return bench.RedisOnce(ctx, address, "OK", "PING") },
	}
}

// echo is the floor for a Redis server in Go: it reads each command, and writes a constant.
func echo(ctx context.Context, e *bench.Env) error {
	if err := e.ParseFlags(); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", e.Flags.Arg(0))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go echoConn(conn)
	}
}

func echoConn(conn net.Conn) {
	defer conn.Close()
	command := make([]byte, 1<<10)
	ok, one := []byte("+OK\r\n"), []byte(":1\r\n")
	for {
		n, err := conn.Read(command)
		if err != nil {
			return
		}
		reply := ok
		if bytes.Contains(command[:n], []byte("EVALSHA")) {
			reply = one
		}
		_, _ = conn.Write(reply) // the next read fails too
	}
}
