package main

import (
	"slices"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// An unset shell variable must not pass for a flag that was not given.
func TestEmptyFlagsAreRefused(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	meaningful := []string{
		"lockd value --set", "lockd run --why", "lockd hold --why", "lockd jobs --prefix", "lockd alert --prefix",
		"lockd run --resume", // which fails when it reads the ticket
	}
	var accepted []string
	cli.Walk(newRoot(), func(listed *cobra.Command) {
		listed.Flags().VisitAll(func(f *pflag.Flag) {
			command, _, _ := newRoot().Find(pathOf(listed))
			err := command.ParseFlags([]string{"--" + f.Name + "="})
			if err == nil && !isNoValue(prepare(command, "x"), f.Name) {
				accepted = append(accepted, listed.CommandPath()+" --"+f.Name)
			}
		})
	})
	assert.ElementsMatch(t, meaningful, accepted)
}

func prepare(command *cobra.Command, args ...string) error {
	if err := command.ValidateArgs(args); err != nil {
		return err
	}
	return command.PreRunE(command, args)
}

func pathOf(command *cobra.Command) (words []string) {
	for ; command.HasParent(); command = command.Parent() {
		words = slices.Insert(words, 0, command.Name())
	}
	return words
}

func isNoValue(err error, flag string) bool {
	return err != nil && err.Error() == cli.NoValue("--"+flag).Error() && cli.ExitCode(err) == cli.ExitUsage
}
