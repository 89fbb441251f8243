package main

import (
	"context"
	"net"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// A manner is a connection's behavior, independent of its payload.
type manner struct {
	burst  int           // requests sent before waiting for data
	reads  bool          // it reads responses
	pause  time.Duration // between bursts
	bursts int           // bursts before it resets the connection
}

var manners = []manner{
	{burst: 1, reads: true, bursts: 100},
	{burst: 200, reads: true, bursts: 20},
	{burst: 1000, reads: false, bursts: 3, pause: 2 * time.Second},
	{burst: 5, reads: false, bursts: 1},                         // it closes immediately
	{burst: 0, reads: false, bursts: 1, pause: 5 * time.Second}, // it sends nothing
}

// batchSizeMax is how much a client sends without reading. It exceeds a node's per-connection
// buffer.
const batchSizeMax = 4 << 20

// stream opens a connection and sends requests in one of the manners.
func (c *client) stream(ctx context.Context, login []byte, request func() []byte) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.endpoint)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := conn.Write(login); err != nil {
		return err
	}
	how := pick(c, manners...)
	buffer := make([]byte, 64<<10)
	for range how.bursts {
		var batch []byte
		sent := 0
		for ; sent < how.burst && len(batch) < batchSizeMax; sent++ {
			batch = append(batch, request()...)
		}
		_ = conn.SetWriteDeadline(time.Now().Add(10 * time.Second))
		c.sent.Add(int64(sent))
		if how.reads { // concurrently with writing, or both ends would block
			go func() { _, _ = conn.Write(batch) }()
		} else if _, err := conn.Write(batch); err != nil {
			return nil // the node stopped reading, as it should
		}
		for how.reads { // until the connection goes quiet
			_ = conn.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
			n, err := conn.Read(buffer)
			c.received.Add(int64(n))
			if failure, ok := err.(net.Error); ok && failure.Timeout() {
				break
			}
			if err != nil {
				return nil
			}
			if how.burst == 1 {
				break
			}
		}
		wait.For(ctx, nil, how.pause)
	}
	if c.IntN(2) == 0 {
		_ = conn.(*net.TCPConn).SetLinger(0) // a reset
	}
	return nil
}
