package main

import (
	"context"

	"github.com/lockd-io/lockd/lockapi"
)

func take(ctx context.Context, client *lockapi.Client, name string) error {
	return client.Mutex(name).Do(ctx, func(context.Context, lockapi.Token) error { return nil })
}
