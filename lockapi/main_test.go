package lockapi_test

import (
	"context"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) {
	backend.Register("refusing", func(context.Context, *url.URL) (backend.Backend, error) {
		return nil, lockapi.ErrUnavailable
	})
	backend.Register("counting", func(context.Context, *url.URL) (backend.Backend, error) {
		return &counting{Backend: mem.New()}, nil
	})
	leaktest.Main(m)
}

// counting is a backend that counts how often it was closed.
type counting struct{ backend.Backend }

func (c *counting) Close() error {
	closes.Add(1)
	return c.Backend.Close()
}

var closes atomic.Int32
