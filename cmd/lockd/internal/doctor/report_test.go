package doctor

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// The doctor asks the node whose status it has first, and skips silent ones.
func TestReportSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeCluster()
		slices.Reverse(w.Nodes)
		w.die("n2")
		asked := make(chan []string, 2)
		r, err := examine(t.Context(), fakeBackend{w}, func(preferred ...string) ([]diagnose.Finding, error) {
			asked <- preferred
			return nil, nil
		})
		require.NoError(t, err)
		got := fmt.Sprintln(<-asked, <-asked, r.Nodes, r.status.Leader)
		require.Equal(t, "[n1:7600] [n1:7600 n3:7600] 2 n1\n", got)
		_, err = examine(t.Context(), fakeBackend{w}, func(...string) ([]diagnose.Finding, error) { return nil, io.EOF })
		require.ErrorIs(t, err, io.EOF)
	})
}

func TestFindingsArePrintable(t *testing.T) {
	var out strings.Builder
	r := diagnosis{Findings: []diagnose.Finding{{Problem: "P\x1b", Remedy: "R\x1b"}}}
	require.NoError(t, r.printText(&out))
	require.Equal(t, "1. P\ufffd\n   R\ufffd\n", out.String())
}
