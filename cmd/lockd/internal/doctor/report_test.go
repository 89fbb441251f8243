package doctor

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// The doctor asks the node whose status it has first, skips silent ones, and omits advice.
func TestReportSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeCluster()
		slices.Reverse(w.Nodes)
		w.die("n2")
		asked := make(chan []string, 2)
		r, err := examine(t.Context(), fakeBackend{w}, func(preferred ...string) ([]diagnose.Finding, error) {
			asked <- preferred
			return []diagnose.Finding{{Severity: diagnose.Advice}}, nil
		})
		require.NoError(t, err)
		got := fmt.Sprintln(<-asked, <-asked, r.Nodes, r.status.Leader, filter(r.Findings, true))
		require.Equal(t, "[n1:7600] [n1:7600 n3:7600] 2 n1 []\n", got)
		_, err = examine(t.Context(), fakeBackend{w}, func(...string) ([]diagnose.Finding, error) { return nil, io.EOF })
		require.ErrorIs(t, err, io.EOF)
	})
}

func TestAdvisePrintsOnlyAdvice(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = cli.PrintJSON(w, diagnose.Report{Findings: []diagnose.Finding{
			{Severity: diagnose.Checks()[0].Severity}, {Severity: diagnose.Advice, Problem: "P\x1b", Remedy: "R\x1b"},
		}})
	}))
	defer node.Close()
	var out strings.Builder
	command := Advise()
	command.SetArgs([]string{"--endpoints", node.Listener.Addr().String()})
	command.SetOut(&out)
	require.NoError(t, command.Execute())
	require.Regexp(t, regexp.MustCompile("^1. P\ufffd.*\n +R\ufffd\n$"), out.String())
}
