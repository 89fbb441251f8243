package diagnose

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// A caller sees findings about the cluster, and about the locks that it can read.
func TestVisible(t *testing.T) {
	s := Survey{
		members:  []Member{{Health: admin.NodeHealth{Responded: true, Condition: admin.Condition{Disk: "full"}}}},
		restored: restoredHolds{first: []fsm.Carried{{Name: "a1"}, {Name: "b"}}},
	}
	for prefix, want := range map[string][]string{
		"":  {"disk[]", "restored-hold[a1]", "restored-hold[b]"},
		"a": {"disk[]", "restored-hold[a1]"},
	} {
		const policy = "identities: [{name: me, auth-tokens: [%s], rules: [{prefix: %q, rights: [read]}]}]\n"
		authorizer := accesstest.Open(t, fmt.Sprintf(policy, access.HashAuthToken("me"), prefix))
		var got []string
		for _, f := range s.Report(authorizer.Caller("test", nil, nil).With("me")).Findings {
			got = append(got, f.Check+fmt.Sprint(f.Locks))
		}
		if !slices.Equal(got, want) {
			t.Errorf("prefix %q: got %q, want %q", prefix, got, want)
		}
	}
}

// Callers share polls, and an unresponsive member delays only callers that choose to wait.
func TestPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		polls := 0
		m := NewMonitor(Node{
			Status: func(context.Context) (admin.Status, error) { return admin.Status{Node: "n1"}, nil },
			Health: func(ctx context.Context) []admin.NodeHealth { polls++; <-ctx.Done(); return nil },
		}, contain.New(nil))
		start := time.Now()
		if s := m.Survey(0, time.Millisecond); !s.Time.IsZero() || len(s.Findings()) > 0 {
			t.Errorf("before the first poll has ended: %+v", s)
		}
		for range 10 {
			if s := m.Survey(0, time.Hour); s.Time.Sub(start) != pollTimeout || polls != 1 {
				t.Fatalf("%d polls, the last of which ended after %v", polls, s.Time.Sub(start))
			}
		}
		time.Sleep(pollIntervalMin)
		m.Survey(time.Minute, time.Hour)
		if polls != 1 {
			t.Error("a recent poll was not reused")
		}
		m.Survey(0, time.Hour)
		if polls != 2 {
			t.Error("an outdated poll was reused")
		}
	})
}

// A newer node's findings are not dropped.
func TestAddProbesKeepsUnknownChecks(t *testing.T) {
	if all := AddProbes([]Finding{{Check: "new"}, {Check: "disk"}}, nil); len(all) != 2 || all[1].Check != "new" {
		t.Errorf("got %+v; want both findings, the unknown one last", all)
	}
}
