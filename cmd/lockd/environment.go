package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/run"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
)

// fromEnvironment fills in the flags that the command line does not set: first from LOCKD_*
// variables, then, for a client, from its configuration file.
func fromEnvironment(command *cobra.Command, _ []string) error {
	if err := refuseRemoved(command); err != nil {
		return err
	}
	unknown := unknownVariables(command, os.Environ())
	if len(unknown) > 0 { // only then are the other commands needed: see rootFor
		unknown = unknownVariables(completeRoot(), unknown)
	}
	for _, name := range unknown {
		fmt.Fprintf(command.ErrOrStderr(), "lockd: warning: %s is set, but no command has a flag of that name\n", name)
	}
	if err := cli.Configure(command.Flags()); err != nil {
		return err
	}
	cli.WatchCertificate(command)
	return nil
}

// completeRoot is newRoot with the subcommands that cobra adds when it executes.
func completeRoot() *cobra.Command {
	root := newRoot()
	root.InitDefaultCompletionCmd()
	return root
}

// unknownVariables returns the LOCKD_* variables that match no flag, which are probably typos. It
// ignores a fleet's settings, those that run sets, and those that Kubernetes sets for a service
// named lockd.
func unknownVariables(root *cobra.Command, environment []string) []string {
	known := map[string]bool{
		clientconfig.FleetKeyVariable: true, clientconfig.FleetOtherKeyVariable: true,
		"LOCKD_PEERS": true, // of the programs in the documentation
	}
	for _, name := range run.Variables() {
		known[name] = true
	}
	cli.Walk(root, func(command *cobra.Command) {
		command.LocalFlags().VisitAll(func(f *pflag.Flag) { known[cli.Variable(f.Name)] = true })
	})
	var unknown []string
	for _, v := range environment {
		name, _, _ := strings.Cut(v, "=")
		kubernetes := strings.HasPrefix(name, "LOCKD_SERVICE_") || strings.HasPrefix(name, "LOCKD_PORT")
		if strings.HasPrefix(name, "LOCKD_") && !known[name] && !kubernetes {
			unknown = append(unknown, name)
		}
	}
	return unknown
}
