package adapter

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A bug in Renewed would be blamed on the services that use it.
func TestRenewed(t *testing.T) {
	const ttl, latency = 3 * time.Second, 400 * time.Millisecond
	down := errors.New("down")
	for _, c := range []struct {
		name  string
		renew func(attempt int) (bool, error)
		want  time.Duration // how long the grant is valid
	}{
		{"never renewed", func(int) (bool, error) { return false, down }, ttl * 9 / 10},
		{"lost", func(int) (bool, error) { return false, nil }, ttl/3 + latency},
		{"counts from the request", func(attempt int) (bool, error) {
			if attempt == 1 {
				return true, nil
			}
			return false, down
		}, ttl/3 + ttl*9/10},
		{"late response", func(int) (bool, error) { time.Sleep(ttl / 2); return true, nil }, ttl * 9 / 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, sent, attempts := t.Context(), time.Now(), 0
			grant := Renewed(sent, ttl, func(context.Context) (bool, error) {
				attempts++
				time.Sleep(latency)
				return c.renew(attempts)
			}, func(context.Context) error { return nil })
			for time.Sleep(5 * time.Millisecond); time.Since(sent) < 3*ttl; time.Sleep(10 * time.Millisecond) {
				if valid, _ := grant.Check(ctx); valid != (time.Since(sent) < c.want) {
					t.Errorf("%s: valid is %v after %v", c.name, valid, time.Since(sent))
					break
				}
			}
			_ = grant.Release(ctx)
		})
	}
}
