package rules

import (
	"strings"
	"testing"
)

// A client needs the state machine's vocabulary, package fsm/api, but must not link its state.
func TestClientsDoNotDependOnTheState(t *testing.T) {
	forbidden := map[string]bool{
		module + "/fsm":                true,
		module + "/fsm/keyspace":       true,
		module + "/fsm/internal/quota": true,
		"github.com/google/btree":      true,
	}
	listing := run(t, ".", "list", `-f={{.ImportPath}} {{join .Deps " "}}`,
		"./fsm/api", "./lockapi/plumbing/session", "./lockapi/plumbing/wire",
		"./lockapi", "./lockapi/admin", "./lockapi/backend",
		"./lockapi/election", "./lockapi/fence", "./lockapi/job", "./lockapi/manager", "./lockapi/remote")
	for line := range strings.Lines(listing) {
		client, deps, _ := strings.Cut(line, " ")
		for dep := range strings.FieldsSeq(deps) {
			if forbidden[dep] {
				t.Errorf("%s depends on %s: use fsm/api instead", client, dep)
			}
		}
	}
}
