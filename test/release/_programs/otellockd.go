package main

import (
	"context"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/otellockd"
)

func take(ctx context.Context, _ *lockapi.Client, name string) error {
	hook, err := otellockd.NewHook(otellockd.Options{})
	if err != nil {
		return err
	}
	traced, err := lockapi.Open(ctx, "", lockapi.Options{OnReport: hook})
	if err != nil {
		return err
	}
	defer traced.Close(ctx)
	return traced.Mutex(name).Do(ctx, func(context.Context, lockapi.Token) error { return nil })
}
