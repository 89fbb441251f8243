package resp

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A node stops reading from a client that sends large commands and does not read the replies.
func TestLargeCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		svc, err := service.New(b, service.Options{})
		require.NoError(t, err)
		s := newServer(svc, options{})
		client, server := net.Pipe()
		go newConn(s, server, 1).serve()
		text := strings.Repeat("x", commandSizeMax/2)
		sent := atomic.Int64{}
		if _, err := client.Write([]byte("*2\r\n$6\r\nEXISTS\r\n$1\r\nk\r\n")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // a goroutine other than the reader is now writing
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
		assert.NoError(t, svc.Close(context.Background()))
		assert.NoError(t, s.Shutdown(context.Background()))
	})
}

// Transactions are charged until they have a reply, so a client cannot pile
// them up by making them wait.
func TestLargeTransactionsThatWait(t *testing.T) {
	inBubbleOver(t, func() backend.Backend { return newStalling() }, options{},
		func(t *testing.T, connect func() *testClient) {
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
