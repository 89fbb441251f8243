package main

import "testing"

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
