package cli

import (
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Experimental ends the summary of a command, the usage of a flag or the title of a group of flags
// that can change in a minor release. docs/reference/stability.md must name it too.
const Experimental = " (experimental)"

// A FlagGroup is a section of a command's help.
type FlagGroup struct {
	Title string
	Flags string // their names in order, separated by spaces
}

// GroupFlags makes a command's help list its flags by purpose. Those in no group come last, under
// "Other flags".
func GroupFlags(command *cobra.Command, groups ...FlagGroup) {
	command.SetUsageFunc(func(command *cobra.Command) error {
		text := "Usage:\n  " + command.UseLine() + "\n"
		if command.HasExample() {
			text += "\nExamples:\n" + command.Example + "\n"
		}
		listed := make(map[string]bool)
		section := func(title string, names []string) {
			set := pflag.NewFlagSet(title, pflag.ContinueOnError)
			set.SortFlags = false
			for _, name := range names {
				set.AddFlag(command.Flags().Lookup(name))
				listed[name] = true
			}
			if set.HasAvailableFlags() {
				text += "\n" + title + ":\n" + set.FlagUsages()
			}
		}
		for _, group := range groups {
			section(group.Title, strings.Fields(group.Flags))
		}
		var others []string
		command.Flags().VisitAll(func(f *pflag.Flag) {
			if !listed[f.Name] {
				others = append(others, f.Name)
			}
		})
		section("Other flags", others)
		_, err := io.WriteString(command.OutOrStderr(), text)
		return err
	})
}
