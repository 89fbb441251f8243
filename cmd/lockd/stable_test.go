package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/run"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
	"github.com/lockd-io/lockd/test/kit/golden"
)

// The keys of a node's YAML file are the names of the flags of lockd serve.
func TestStableCommands(t *testing.T) {
	golden.Names(t, "commands", func(w io.Writer) {
		cli.Walk(newRoot(), func(command *cobra.Command) {
			if !command.Hidden && command.Name() != "bench" && !strings.HasSuffix(command.Short, cli.Experimental) {
				printCommand(w, command)
			}
		})
		for _, name := range run.Variables() {
			fmt.Fprintln(w, "lockd run sets", name)
		}
		fmt.Fprintln(w, "lockd reads", clientconfig.FleetKeyVariable)
		fmt.Fprintln(w, "lockd reads", clientconfig.FleetOtherKeyVariable)
	})
}

func printCommand(w io.Writer, command *cobra.Command) {
	path := command.CommandPath()
	fmt.Fprintln(w, path)
	for _, alias := range command.Aliases {
		fmt.Fprintln(w, path, "has the alias", alias)
	}
	unlisted := append(experimentalFlags(command), "--help")
	printFlag := func(f *pflag.Flag) {
		name := "--" + f.Name
		if f.Hidden || slices.Contains(unlisted, name) {
			return
		}
		if _, typedOnly := f.Annotations[cli.TypedOnly]; typedOnly {
			fmt.Fprintln(w, path, name, f.Value.Type())
		} else {
			fmt.Fprintln(w, path, name, f.Value.Type(), cli.Variable(f.Name))
		}
		if f.Shorthand != "" {
			fmt.Fprintln(w, path, name, "has the shorthand -"+f.Shorthand)
		}
	}
	command.LocalFlags().VisitAll(printFlag)
	command.InheritedFlags().VisitAll(printFlag)
}
