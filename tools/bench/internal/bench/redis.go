package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
)

// replyTimeout bounds the wait for a stalled server.
const replyTimeout = time.Minute

// releaseScript is what Redis lock clients send to release a lock.
const releaseScript = `if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end`

// A RedisConn is a minimal Redis client, so that benchmarks measure the server, not a library.
type RedisConn struct {
	conn net.Conn
	in   *bufio.Reader
	out  []byte
	stop func() bool // detaches conn from the context
}

// DialRedis opens a connection that lasts until ctx ends. from is the source IP address, or "".
func DialRedis(ctx context.Context, address, from string) (*RedisConn, error) {
	var d net.Dialer
	if from != "" {
		d.LocalAddr = &net.TCPAddr{IP: net.ParseIP(from)}
	}
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	return &RedisConn{conn: conn, in: bufio.NewReader(conn), stop: stop}, nil
}

// Close closes the connection.
func (r *RedisConn) Close() {
	r.stop()
	_ = r.conn.Close()
}

// Queue buffers a command for Flush.
func (r *RedisConn) Queue(words ...string) {
	r.out = fmt.Appendf(r.out, "*%d\r\n", len(words))
	for _, word := range words {
		r.out = strconv.AppendInt(append(r.out, '$'), int64(len(word)), 10)
		r.out = append(append(append(r.out, "\r\n"...), word...), "\r\n"...)
	}
}

// Flush sends the queued commands. Each gets one reply.
func (r *RedisConn) Flush() error {
	_ = r.conn.SetDeadline(time.Now().Add(replyTimeout))
	_, err := r.conn.Write(r.out)
	r.out = r.out[:0]
	return err
}

// Reply reads the next reply as a string; null is "".
func (r *RedisConn) Reply() (string, error) {
	line, err := r.in.ReadString('\n')
	if err != nil {
		return "", err
	}
	line = strings.TrimSuffix(line, "\r\n")
	switch {
	case strings.HasPrefix(line, "-"):
		return "", errors.New(line[1:])
	case strings.HasPrefix(line, "$") && line != "$-1":
		size, err := strconv.Atoi(line[1:])
		if err != nil {
			return "", err
		}
		text := make([]byte, size+len("\r\n"))
		_, err = io.ReadFull(r.in, text)
		return string(text[:size]), err
	case line == "$-1" || line == "_":
		return "", nil
	case strings.HasPrefix(line, "+"), strings.HasPrefix(line, ":"):
		return line[1:], nil
	}
	return "", fmt.Errorf("unexpected reply %q", line)
}

// Do sends one command and reads its reply.
func (r *RedisConn) Do(words ...string) (string, error) {
	r.Queue(words...)
	if err := r.Flush(); err != nil {
		return "", err
	}
	return r.Reply()
}

// Want sends one command, and returns an error unless it gets the given reply.
func (r *RedisConn) Want(reply string, words ...string) error {
	got, err := r.Do(words...)
	if err == nil && got != reply {
		err = fmt.Errorf("%q instead of %q", got, reply)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", words[0], err)
	}
	return nil
}

// CycleInPipelines acquires n locks in one pipeline, and releases them in another.
func (r *RedisConn) CycleInPipelines(n int) error {
	err := r.wantAll(n, "OK", func(key string) { r.Queue("SET", key, "v", "NX", "PX", "60000") })
	if err != nil {
		return err
	}
	return r.wantAll(n, "1", func(key string) { r.Queue("EVAL", releaseScript, "1", key, "v") })
}

// wantAll queues a command for each of n keys, and returns an error unless all get the given reply.
func (r *RedisConn) wantAll(n int, reply string, queue func(key string)) error {
	for i := range n {
		queue("pipelined:" + strconv.Itoa(i))
	}
	if err := r.Flush(); err != nil {
		return err
	}
	for range n {
		got, err := r.Reply()
		if err != nil {
			return err
		}
		if got != reply {
			return fmt.Errorf("%q instead of %q in a pipeline", got, reply)
		}
	}
	return nil
}

// RedisOnce is Want on a connection of its own.
func RedisOnce(ctx context.Context, address, reply string, words ...string) error {
	r, err := DialRedis(ctx, address, "")
	if err != nil {
		return err
	}
	defer r.Close()
	return r.Want(reply, words...)
}

// RedisSetNX is the adapter for SET NX PX and the compare-and-delete script. It does not wait for
// a held lock, and every client needs its own stream.
func RedisSetNX(address string) loadgen.Dial {
	return func(ctx context.Context) (loadgen.Conn, error) {
		r, err := DialRedis(ctx, address, "")
		if err != nil {
			return loadgen.Conn{}, err
		}
		script, err := r.Do("SCRIPT", "LOAD", releaseScript)
		if err != nil {
			r.Close()
			return loadgen.Conn{}, err
		}
		mutex := func(key string) loadgen.Mutex {
			release := loadgen.ReleaseFunc(func(context.Context) error { return r.Want("1", "EVALSHA", script, "1", key, "v") })
			return func(context.Context) (loadgen.Grant, error) {
				return loadgen.Grant{Lease: release}, r.Want("OK", "SET", key, "v", "NX", "PX", "60000")
			}
		}
		return loadgen.Conn{Mutex: mutex, Close: func(context.Context) error { r.Close(); return nil }}, nil
	}
}
