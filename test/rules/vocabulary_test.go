package rules

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// A client needs the state machine's vocabulary, package fsm/api, but must not link its state.
func TestClientsDoNotDependOnTheState(t *testing.T) {
	t.Chdir(treeRoot)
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

// Only a backend with jobs evaluates schedules, and only a program decides to embed the time zones.
func TestClientsLinkNoCronParser(t *testing.T) {
	t.Chdir(treeRoot)
	for _, dir := range []string{"lockapi", "lockapi/remote", "lockapi/redis", "lockapi/etcd"} {
		linked := dependencies(t, dir)
		assert.NotContains(t, linked, "github.com/netresearch/go-cron", dir)
		assert.NotContains(t, linked, "time/tzdata", dir)
	}
}
