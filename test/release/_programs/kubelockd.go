package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/client-go/tools/leaderelection"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/kubelockd"
)

func take(ctx context.Context, client *lockapi.Client, name string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	led := errors.New("this candidate led")
	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock:          kubelockd.New(client, name),
		LeaseDuration: 15 * time.Second,
		RenewDeadline: 10 * time.Second,
		RetryPeriod:   2 * time.Second,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { cancel(led) },
			OnStoppedLeading: func() {},
		},
	})
	if err := context.Cause(ctx); !errors.Is(err, led) {
		return fmt.Errorf("the candidate never led: %w", err)
	}
	return nil
}
