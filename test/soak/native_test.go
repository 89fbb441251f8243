//go:build long

package soak

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	_ "github.com/lockd-io/lockd/lockapi/remote"
)

// open returns a Go client with the certificate in one of the issuer's directories.
func open(ctx context.Context, endpoints, dir, label string) (*lockapi.Client, error) {
	files := url.Values{}
	for _, file := range []string{"ca", "cert", "key"} {
		files.Set(file, filepath.Join(dir, "client", file+".pem"))
	}
	return lockapi.Open(ctx, "lockd://"+endpoints+"?"+files.Encode(), lockapi.Options{TTL: timeout, Label: label})
}

func nothing(context.Context, lockapi.Token) error { return nil }

func (c *clients) mutex(ctx context.Context, name string) error {
	return c.lockd.Mutex(name).Do(ctx, nothing)
}

// nested acquires one lock within others of every mode.
func (c *clients) nested(ctx context.Context, name string) error {
	outer := c.lockd.All(lockapi.Exclusive(name+"-a"), lockapi.Shared(name+"-b"), lockapi.Permits(name+"-c", 1, 2))
	return outer.Do(ctx, func(ctx context.Context, _ []lockapi.HeldLock) error { return c.mutex(ctx, name) })
}

// handoff passes a lock to a new session that waits for it, once its holder has been recalled.
func (c *clients) handoff(ctx context.Context, name string) (err error) {
	other, err := open(ctx, c.nodes.Endpoints(), c.issuer.latest.Load().dir, name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, other.Close(ctx)) }()
	first, err := c.lockd.Mutex(name).Acquire(ctx)
	if err != nil {
		return err
	}
	pending := other.Mutex(name).AcquireAsync(ctx)
	select {
	case <-first.Wanted():
	case <-ctx.Done():
		err = fmt.Errorf("the holder was not recalled: %w", context.Cause(ctx))
	}
	if err := errors.Join(err, first.Release(ctx)); err != nil {
		return err
	}
	<-pending.Done()
	second, err := pending.Result()
	if err != nil {
		return err
	}
	if second.Token <= first.Token {
		return fmt.Errorf("token %v follows %v", second.Token, first.Token)
	}
	return nil
}

// job runs a job that is never forgotten. Its output fills the history sooner.
func (c *clients) job(ctx context.Context, name string) error {
	grant, err := c.lockd.Job(name, job.Spec{}).Start(ctx, lockapi.StartOptions{})
	if err != nil {
		return err
	}
	return grant.Finish(ctx, job.End{Result: job.Failed, Code: 1, Output: strings.Repeat("output\n", 400)})
}

// durable creates and deletes what a cluster never evicts: a monitored job and a stored value.
func (c *clients) durable(ctx context.Context, name string) error {
	return c.lockd.Mutex(name).Do(ctx, func(ctx context.Context, _ lockapi.Token) error {
		return errors.Join(
			c.lockd.ExpectJob(ctx, name, time.Hour),
			c.lockd.StoreWithin(ctx, name, "checkpoint"),
			c.lockd.StoreWithin(ctx, name, ""),
			c.lockd.ForgetJob(ctx, name))
	})
}
