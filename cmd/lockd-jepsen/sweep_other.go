//go:build !linux

package main

import "github.com/spf13/cobra"

func newSweep() *cobra.Command { return &cobra.Command{Use: "sweep", Hidden: true} }

// withSweeper only calls test, because no command injects faults on this system.
func withSweeper(test func() error) error { return test() }
