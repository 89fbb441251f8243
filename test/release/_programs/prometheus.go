package main

import (
	"context"

	metrics "github.com/prometheus/client_golang/prometheus"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/lockapi/manager/prometheus"
)

func take(ctx context.Context, client *lockapi.Client, name string) error {
	locks := manager.New()
	if err := locks.Register("trial", manager.Service{Client: client}, lockapi.Exclusive(name)); err != nil {
		return err
	}
	metrics.MustRegister(prometheus.NewCollector(locks))
	hold, err := locks.Acquire(ctx, "trial")
	if err != nil {
		return err
	}
	defer hold.Release(ctx)
	_, err = metrics.DefaultGatherer.Gather()
	return err
}
