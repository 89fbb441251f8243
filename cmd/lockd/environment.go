package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/lockd-io/lockd/cmd/lockd/internal/run"
	"github.com/lockd-io/lockd/internal/cli"
)

// fromEnvironment fills in the flags that the command line does not set: first from LOCKD_*
// variables, then from the --config file.
func fromEnvironment(command *cobra.Command, _ []string) error {
	for _, name := range unknownVariables(command.Root(), os.Environ()) {
		fmt.Fprintf(command.ErrOrStderr(), "lockd: warning: %s is set, but no command has a flag of that name\n", name)
	}
	if err := cli.Configure(command.Flags()); err != nil {
		return err
	}
	if f := command.Flags().Lookup("config"); command.Name() == "serve" && f.Value.String() != "" {
		return fromFile(command.Flags(), f.Value.String())
	}
	return nil
}

// unknownVariables returns the LOCKD_* variables that match no flag, which are probably typos. It
// ignores those that run sets, and those that Kubernetes sets for a service named lockd.
func unknownVariables(root *cobra.Command, environment []string) []string {
	known := make(map[string]bool)
	for _, name := range run.Variables() {
		known[name] = true
	}
	walk(root, func(command *cobra.Command) {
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

// fromFile fills in unset flags from a YAML file whose keys are flag names.
func fromFile(flags *pflag.FlagSet, path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("--config: %w", err)
	}
	var keys map[string]yaml.Node
	if err := yaml.Unmarshal(text, &keys); err != nil {
		return fmt.Errorf("--config %s: %w", path, err)
	}
	var wrong []error
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		f, value := flags.Lookup(key), keys[key]
		if f == nil || key == "config" || key == "help" {
			wrong = append(wrong, fmt.Errorf("--config %s:%d: unknown key %q", path, value.Line, key))
			continue
		}
		text, err := flagText(&value)
		source := fmt.Sprintf("--config %s:%d", path, value.Line)
		if err != nil {
			wrong = append(wrong, fmt.Errorf("%s: %w", source, err))
		} else if !f.Changed {
			wrong = append(wrong, cli.ValueError(source+": "+key, flags.Set(key, text)))
		}
	}
	return errors.Join(wrong...)
}

// flagText converts a YAML value to its command-line form.
func flagText(n *yaml.Node) (string, error) {
	switch n.Kind {
	case yaml.ScalarNode:
		return n.Value, nil
	case yaml.SequenceNode:
		var items []string
		if err := n.Decode(&items); err != nil {
			return "", err
		}
		return strings.Join(items, ","), nil
	default:
		return "", errors.New("must be a value or a list of values")
	}
}
