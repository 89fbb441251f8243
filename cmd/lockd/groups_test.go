package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/run"
	"github.com/lockd-io/lockd/cmd/lockd/internal/serve"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

func TestEveryCommandHasGroup(t *testing.T) {
	root := newRoot()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	used := map[string]bool{}
	for _, command := range root.Commands() {
		used[command.GroupID] = true
		if !root.ContainsGroup(command.GroupID) {
			t.Errorf("%s is in no group: add it to groupCommands", command.CommandPath())
		}
	}
	for _, group := range root.Groups() {
		if !used[group.ID] {
			t.Errorf("the group %q has no commands", group.ID)
		}
	}
}

// flagSections returns the flags under each title of a command's help.
func flagSections(command *cobra.Command) map[string][]string {
	sections, flag := make(map[string][]string), regexp.MustCompile(`(?m)^ +(?:-\w, )?(--[a-z-]+)`)
	command.InitDefaultHelpFlag()
	for section := range strings.SplitSeq(command.UsageString(), "\n\n") {
		title, lines, _ := strings.Cut(section, ":\n")
		if title == "Examples" {
			continue
		}
		for _, match := range flag.FindAllStringSubmatch(lines, -1) {
			sections[title] = append(sections[title], match[1])
		}
	}
	return sections
}

func TestEveryFlagHasOneGroup(t *testing.T) {
	for _, command := range []*cobra.Command{run.Command(), serve.Command()} {
		sections, listings := flagSections(command), make(map[string]int)
		if others := sections["Other flags"]; !slices.Equal(others, []string{"--help"}) {
			t.Errorf("%s: %v are in no group, want only --help: add them to its cli.GroupFlags", command.Name(), others)
		}
		for _, flags := range sections {
			for _, name := range flags {
				listings[name]++
			}
		}
		command.Flags().VisitAll(func(f *pflag.Flag) {
			if n := listings["--"+f.Name]; n != 1 && !f.Hidden {
				t.Errorf("%s: --%s is listed %d times, want once", command.Name(), f.Name, n)
			}
		})
	}
}

// experimentalFlags returns the flags that a command's help marks, singly or as a group.
func experimentalFlags(command *cobra.Command) (marked []string) {
	for title, flags := range flagSections(command) {
		if strings.HasSuffix(title, cli.Experimental) {
			marked = append(marked, flags...)
		}
	}
	command.Flags().VisitAll(func(f *pflag.Flag) {
		if strings.HasSuffix(f.Usage, cli.Experimental) {
			marked = append(marked, "--"+f.Name)
		}
	})
	return marked
}

// The help and the stability page call the same commands and flags experimental.
func TestExperimentalAsDocumented(t *testing.T) {
	var marked, documented []string
	cli.Walk(newRoot(), func(command *cobra.Command) {
		if strings.HasSuffix(command.Short, cli.Experimental) {
			marked = append(marked, command.CommandPath())
		}
		marked = append(marked, experimentalFlags(command)...)
	})
	section := markdown.Read(t, "../../docs/reference/stability.md").Section("Experimental").Text()
	for _, match := range regexp.MustCompile("`(lockd [a-z ]+|--[a-z-]+)`").FindAllStringSubmatch(section, -1) {
		documented = append(documented, match[1])
	}
	slices.Sort(marked)
	marked = slices.Compact(marked) // commands share flags
	slices.Sort(documented)
	if len(marked) == 0 || !slices.Equal(marked, documented) {
		t.Errorf("the help marks %q, and the stability page lists %q; want the same", marked, documented)
	}
}
