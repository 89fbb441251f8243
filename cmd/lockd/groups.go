package main

import (
	"slices"

	"github.com/spf13/cobra"
)

// groupCommands arranges the root's help by task.
func groupCommands(root *cobra.Command) {
	groups := []struct {
		id, title string
		commands  []string
	}{
		{"serve", "Run a server:", []string{"dev", "serve"}},
		{"use", "Use locks:", []string{"ask", "free", "hold", "run", "value"}},
		{"inspect", "Inspect locks and jobs:", []string{"alert", "jobs", "ls", "show", "top", "watch"}},
		{"operate", "Operate a cluster:", []string{
			"doctor", "fleet", "members", "revoke", "sessions", "snapshot", "status", "upgrade",
		}},
		{"secure", "Create credentials:", []string{"cert", "auth-token"}},
		{"test", "Measure a cluster:", []string{"bench"}},
		{"other", "Other commands:", []string{"manual", "version"}},
	}
	for _, group := range groups {
		root.AddGroup(&cobra.Group{ID: group.id, Title: group.title})
		for _, command := range root.Commands() {
			if slices.Contains(group.commands, command.Name()) {
				command.GroupID = group.id
			}
		}
	}
	root.SetHelpCommandGroupID("other")
	root.SetCompletionCommandGroupID("other")
}
