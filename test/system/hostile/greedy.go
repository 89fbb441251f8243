package main

import (
	"context"
	"net"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// A greedy client keeps greedyConnections connections open and sends greedyCommands commands on
// each.
const (
	greedyConnections = 500
	greedyCommands    = 500
)

// greedy opens hundreds of connections, pipelines hundreds of commands on each, and reads no
// replies.
func greedy(ctx context.Context, c *client) error {
	var all []net.Conn
	defer func() {
		for _, conn := range all {
			_ = conn.Close()
		}
	}()
	batch := c.redisLogin()
	for i := range greedyCommands {
		if key := c.key(); i%2 == 0 {
			batch = append(batch, encode("SET", key, "v", "PX", "60000")...)
		} else {
			batch = append(batch, encode("GET", key)...)
		}
	}
	for range greedyConnections {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.endpoint)
		if err != nil {
			return err
		}
		all = append(all, conn)
		_ = conn.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		if _, err := conn.Write(batch); err == nil {
			c.sent.Add(greedyCommands)
		}
	}
	wait.For(ctx, nil, 5*time.Second)
	return nil
}
