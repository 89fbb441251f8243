package remote

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/wait"
)

func TestLastAnswerIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hosts []string
		b := &Backend{ctx: t.Context(), book: newAddressBook([]string{"a:1"})}
		b.names = namesOf(b.book.given)
		b.dns = dnscache.New(func(context.Context, string) ([]string, error) {
			time.Sleep(time.Minute)
			if hosts == nil {
				return nil, errors.New("no such host")
			}
			return hosts, nil
		})
		for _, step := range []struct{ hosts, want []string }{ // without hosts, the lookup fails
			{nil, []string{"a:1"}},
			{[]string{"10.0.0.2", "10.0.0.1"}, []string{"10.0.0.1:1", "10.0.0.2:1"}},
			{nil, []string{"10.0.0.1:1", "10.0.0.2:1"}},
			{[]string{"10.0.0.3"}, []string{"a:1"}},
		} {
			hosts = step.hosts
			b.lookUp("a:1")
			b.work.Wait()
			assert.Equal(t, step.want, b.addressesOf("a:1"))
		}
	})
}

func TestSlowNameServerIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, err := Open([]string{"a:1"}, Options{
			Dial: func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED },
			lookup: func(ctx context.Context, _ string) ([]string, error) {
				wait.For(ctx, nil, time.Hour)
				return nil, ctx.Err()
			},
		})
		require.NoError(t, err)
		defer b.Close()
		time.Sleep(5 * time.Second)
		assert.ErrorContains(t, b.Diagnose(), "name server has not responded")
	})
}
