//go:build !linux

package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

func newRun() *cobra.Command {
	return &cobra.Command{
		Use:                "run",
		Short:              "Start a cluster, and test it under faults (Linux only)",
		DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error {
			return cli.Error(cli.ExitUnavailable, errors.New("run needs Linux: start lockd dev, and use lockd-jepsen test"))
		},
	}
}
