package harness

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
)

// replyTimeout ends the wait for a server that has stopped.
const replyTimeout = time.Minute

// releaseScript is what Redis lock clients send to release a lock.
const releaseScript = `if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end`

// A Redis is a connection that speaks the Redis protocol. It does no more than it must, so that the server is measured, not
// the client.
type Redis struct {
	conn net.Conn
	in   *bufio.Reader
	out  []byte
	stop func() bool // so that the end of the context no longer closes conn
}

// DialRedis connects to a server until ctx ends, from the address from on loopback unless that is "".
func DialRedis(ctx context.Context, address, from string) (*Redis, error) {
	var d net.Dialer
	if from != "" {
		d.LocalAddr = &net.TCPAddr{IP: net.ParseIP(from)}
	}
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	return &Redis{conn: conn, in: bufio.NewReader(conn), stop: stop}, nil
}

// Close closes the connection.
func (r *Redis) Close() {
	r.stop()
	_ = r.conn.Close()
}

// Queue adds a command to those that Flush sends.
func (r *Redis) Queue(words ...string) {
	r.out = fmt.Appendf(r.out, "*%d\r\n", len(words))
	for _, word := range words {
		r.out = strconv.AppendInt(append(r.out, '$'), int64(len(word)), 10)
		r.out = append(append(append(r.out, "\r\n"...), word...), "\r\n"...)
	}
}

// Flush sends the queued commands. Each has a reply.
func (r *Redis) Flush() error {
	_ = r.conn.SetDeadline(time.Now().Add(replyTimeout))
	_, err := r.conn.Write(r.out)
	r.out = r.out[:0]
	return err
}

// Reply reads the next reply, as text; null is "".
func (r *Redis) Reply() (string, error) {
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

// Want sends one command. Another reply is an error.
func (r *Redis) Want(reply string, words ...string) error {
	r.Queue(words...)
	if err := r.Flush(); err != nil {
		return err
	}
	got, err := r.Reply()
	if err == nil && got != reply {
		err = fmt.Errorf("%q instead of %q", got, reply)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", words[0], err)
	}
	return nil
}

// RedisCycles is how many locks a second are acquired and released over a number of connections, each with its own lock, by SET NX PX
// and the script that deletes a key if it has the client's value.
func RedisCycles(ctx context.Context, address string, connections int, duration time.Duration) (float64, error) {
	return Cycles(connections, duration, func(i int, cycles *Counter) error {
		r, err := DialRedis(ctx, address, "")
		if err != nil {
			return err
		}
		defer r.Close()
		r.Queue("SCRIPT", "LOAD", releaseScript)
		if err := r.Flush(); err != nil {
			return err
		}
		script, err := r.Reply()
		if err != nil {
			return err
		}
		key := fmt.Sprint("lock/", i)
		for cycles.Continue() {
			if err := r.Want("OK", "SET", key, "v", "NX", "PX", "60000"); err != nil {
				return err
			}
			if err := r.Want("1", "EVALSHA", script, "1", key, "v"); err != nil {
				return err
			}
			cycles.Done()
		}
		return nil
	})
}
