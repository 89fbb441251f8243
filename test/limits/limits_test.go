// Package limits runs the random histories of package fsm in a build whose limits are tiny, so that
// small states reach them. The limits are constants, and an overlay replaces their values.
package limits

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/overlay"
)

const root = "../.."

var histories = flag.Int("histories", 16, "the number of seeds")

// tiny has the constants' values, by file. The histories themselves make quotas and budgets tiny.
var tiny = map[string]map[string]int{
	"fsm/limits.go": {
		"ReservationsMax": 1, "WaitersMax": 6, "positionVisitsMax": 2, "EventsResentMax": 2, "ownGrantsMax": 1,
		"deadlockVisitsMax": 30, "deadlockVisitsShare": 8, "auditSteps": 60, "auditSearchSteps": 40, "auditScanMax": 2,
		"cyclesKept": 1, "forcedMax": 2, "LimitsMax": 1,
		"SweepMax": 2, "TombstonesMax": 3, "disconnectedWaitsMax": 3, "yieldingMax": 1,
	},
	"fsm/internal/jobs/limits.go": {"RunsKept": 2, "OutputsKept": 1, "CallersKept": 1, "RunningMax": 2},
	"fsm/api/limits.go": {
		"ReentryMax": 2, "SessionHoldsMax": 10, "SessionWaitersMax": 10, "NameWaitersMax": 6, "OwnerWaitersMax": 2,
		"WithinMax": 2, "LinksMax": 2, "SlotsKept": 2, "StreaksKept": 2,
	},
	"fsm/keyspace/limits.go":   {"LeasePairsMax": 2, "DeletesMax": 2, "ShownMax": 4, "EventsMax": 8},
	"fsm/keyspace/creation.go": {"folderWalkMax": 2},
	"fsm/grant.go":             {"recentGrants": 2, "sharedSpansMax": 1},
	"fsm/token.go":             {"gapsMax": 3},
}

func TestHistoriesWithTinyLimits(t *testing.T) {
	kit.Large(t)
	var edits overlay.Mutant
	for file, values := range tiny {
		edits = append(edits, replaceValues(t, file, maps.Clone(values))...)
	}
	absolute, err := filepath.Abs(root)
	require.NoError(t, err)
	description, err := edits.Write(absolute, t.TempDir())
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-count=1", "-timeout=0", "-overlay="+description,
		"-run=^TestHistories$", "./fsm", fmt.Sprint("-histories=", *histories))
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("got %v; want the histories to pass:\n%s", err, out)
	}
}

// replaceValues returns the edits that give a file's constants other values. It empties values.
func replaceValues(t *testing.T, file string, values map[string]int) (edits []overlay.Edit) {
	text, err := os.ReadFile(filepath.Join(root, file))
	require.NoError(t, err)
	files := token.NewFileSet()
	source, err := parser.ParseFile(files, file, text, 0)
	require.NoError(t, err)
	for node := range ast.Preorder(source) {
		spec, ok := node.(*ast.ValueSpec)
		for i := 0; ok && i < len(spec.Values); i++ {
			if value, found := values[spec.Names[i].Name]; found {
				start, end := files.Position(spec.Values[i].Pos()).Offset, files.Position(spec.Values[i].End()).Offset
				lower := fmt.Sprintf("min(%d, %s)", value, text[start:end]) // the old value can be an import's only use
				edits = append(edits, overlay.Edit{File: file, Start: start, End: end, New: lower})
				delete(values, spec.Names[i].Name)
			}
		}
	}
	if len(values) > 0 {
		t.Fatalf("%s no longer defines %v: update the table", file, values)
	}
	return edits
}
