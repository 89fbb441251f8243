package resp

import (
	"context"
	"io"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/transport/service"
)

// A node stops reading from a client that sends large commands and does not read the answers.
func TestLargeCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		svc, err := service.New(b, service.Options{})
		if err != nil {
			t.Fatal(err)
		}
		s := New(svc, Options{})
		client, server := net.Pipe()
		go newConn(s, server, 1).serve()
		text := strings.Repeat("x", commandSizeMax/2)
		sent := atomic.Int64{}
		if _, err := client.Write([]byte("*2\r\n$6\r\nEXISTS\r\n$1\r\nk\r\n")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // another goroutine than that which reads is writing now
		go func() {
			for range pipelineMax {
				if _, err := client.Write([]byte(encode([]string{"ECHO", text}))); err != nil {
					return
				}
				sent.Add(int64(len(text)))
			}
		}()
		synctest.Wait()
		if n := sent.Load(); n == 0 || n > 4*unsentMax {
			t.Errorf("%d bytes wait for a client that reads nothing", n)
		}
		_ = client.Close()
		synctest.Wait()
		if err := svc.Close(context.Background()); err != nil {
			t.Error(err)
		}
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// A command that is done needs no memory while its answer waits for that of an earlier one. Only the answer counts then.
func TestLargeCommandsThatAreDone(t *testing.T) {
	standstillOver(t, func() backend.Backend { return newStalling() }, Options{}, func(t *testing.T, connect func() *talker) {
		c := connect()
		send := func(words ...string) {
			if _, err := c.Write([]byte(encode(words))); err != nil {
				t.Fatal(err)
			}
		}
		send("SET", "stalls", "x")
		used := func() int64 {
			synctest.Wait()
			runtime.GC()
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		before, text := used(), strings.Repeat("x", commandSizeMax/2)
		for range 100 {
			send("EXISTS", text)
		}
		if more := used() - before; more > 4*unsentMax {
			t.Errorf("100 answers of a few bytes need %d", more)
		}
	})
}

// Transactions count until they are answered, like other commands: a client cannot keep any number of them at a
// node by having them wait.
func TestLargeTransactionsThatWait(t *testing.T) {
	standstillOver(t, func() backend.Backend { return newStalling() }, Options{}, func(t *testing.T, connect func() *talker) {
		c, text, sent := connect(), strings.Repeat("x", commandSizeMax/2), atomic.Int64{}
		go func() { _, _ = io.Copy(io.Discard, c) }()
		go func() {
			for range 100 {
				for _, words := range [][]string{{"SET", "k", "stalls"}, {"MULTI"}, {"EXISTS", "k", text}, {"EXEC"}} {
					if _, err := c.Write([]byte(encode(words))); err != nil {
						return
					}
				}
				sent.Add(int64(len(text)))
			}
		}()
		synctest.Wait()
		if n := sent.Load(); n == 0 || n > 2*unsentMax {
			t.Errorf("transactions of %d bytes wait", n)
		}
	})
}
