package watch

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
)

// A fakeNode has one event, named after its index, for each index above oldest up to last.
type fakeNode struct {
	cluster      string
	oldest, last uint64
	unspecific   bool // omits the oldest index
	busy         bool // discards events faster than a client can request them
}

func (n fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	after, _ := strconv.ParseUint(r.FormValue("after"), 10, 64)
	if after == 0 {
		after = n.last - 1
	} else if after < n.oldest || after > n.last || n.busy {
		if !n.unspecific {
			w.Header().Set("Lockd-Oldest-Index", fmt.Sprint(n.oldest))
		}
		w.WriteHeader(http.StatusGone)
		fmt.Fprint(w, `{"error":"not kept","code":"compacted"}`)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Lockd-Cluster-Id", n.cluster)
	fmt.Fprintf(w, ": events\nid: %d\n\n", after)
	for i := after + 1; i <= n.last; i++ {
		fmt.Fprintf(w, "data: %s%d\n\nid: %d\n\n", n.cluster, i, i)
	}
}

// watch prints every event that any node has, once, and warns only about real gaps. Each endpoint
// serves its streams as the listed nodes in turn, and then remains the last one.
func TestResume(t *testing.T) {
	type endpoint = []fakeNode
	for name, c := range map[string]struct {
		after     string
		endpoints []endpoint
		want      string
		warning   string
	}{
		"another node has the events": {"1", []endpoint{{{cluster: "a", oldest: 3, last: 4}},
			{{cluster: "a", oldest: 1, last: 4}}}, "a2 a3 a4", ""},
		"no node has all events": {"1", []endpoint{{{cluster: "a", oldest: 4, last: 5}},
			{{cluster: "a", oldest: 3, last: 5}}, {{cluster: "a", oldest: 4, last: 5, unspecific: true}}},
			"a4 a5", "no node has the events after 1"},
		"only the interrupted node has them": {"1", []endpoint{
			{{cluster: "a", oldest: 1, last: 2}, {cluster: "a", oldest: 1, last: 4}},
			{{cluster: "a", oldest: 3, last: 4}}},
			"a2 a3 a4", ""},
		"the node does not say what it has": {"1", []endpoint{{{cluster: "a", oldest: 3, last: 9, unspecific: true}}},
			"a9", "continuing with new events"},
		"the oldest event is discarded, too": {"1", []endpoint{{{cluster: "a", oldest: 3, last: 9, busy: true}}},
			"a9", "continuing with new events"},
		"a new, shorter log": {"0",
			[]endpoint{{{cluster: "a", oldest: 1, last: 9}, {cluster: "b", oldest: 1, last: 3}}},
			"a9 b2 b3", "no node has the events after 9"},
		"a new, longer log": {"0",
			[]endpoint{{{cluster: "a", oldest: 1, last: 3}, {cluster: "b", oldest: 1, last: 4}}},
			"a3 b2 b3 b4", "the cluster was replaced"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var addresses []string
			for _, e := range c.endpoints {
				var streams atomic.Int32
				mux := http.NewServeMux()
				mux.HandleFunc("/v1/events", func(w http.ResponseWriter, r *http.Request) {
					e[min(int(streams.Add(1)), len(e))-1].ServeHTTP(w, r)
				})
				server := httptest.NewServer(mux)
				defer server.Close()
				addresses = append(addresses, server.Listener.Addr().String())
			}
			var said strings.Builder
			want := strings.Fields(c.want)
			seen := &until{lines: len(want)}
			command := Command()
			command.SetArgs([]string{"--json", "--after", c.after, "--endpoints", strings.Join(addresses, ",")})
			command.SetOut(seen)
			command.SetErr(&said)
			command.SilenceErrors, command.SilenceUsage = true, true
			assert.ErrorIs(t, command.ExecuteContext(t.Context()), errSeen)
			got := strings.Fields(seen.text)
			if !slices.Equal(got, want) || !strings.Contains(said.String(), c.warning) ||
				c.warning == "" && said.Len() > 0 {
				t.Errorf("%q, want %q; warnings: %q", got, want, said.String())
			}
		})
	}
}

var errSeen = errors.New("seen")

// until is a writer that fails once it has received a number of lines.
type until struct {
	lines int
	text  string
}

func (u *until) Write(b []byte) (int, error) {
	u.text += string(b)
	if strings.Count(u.text, "\n") >= u.lines {
		return 0, errSeen
	}
	return len(b), nil
}

// Events become sentences without terminal escapes, and the last index is kept for resuming.
func TestEvents(t *testing.T) {
	var f flags
	var out strings.Builder
	for _, e := range []operator.Event{
		{Data: []byte(`{"index":7,"kind":"queued","name":"a\u001b[2J","session":"3","label":"ci/1/x","mode":"shared"}`)},
		{Data: []byte(`{"index":7,"kind":"left","name":"a","session":"3","label":"ci/1/x","mode":"shared"}`)},
		{Data: []byte(`{"index":7,"kind":"granted","name":"a","session":"3","label":"ci/1/x","owner":"o","mode":"permits","permits":2,"token":"9"}`)},
		{ID: "7"},
		{Data: []byte(`{"index":8,"kind":"ended","reason":"max_hold","name":"a","session":"0","mode":"exclusive"}`)},
	} {
		require.NoError(t, f.event(&out, e))
	}
	var got []string
	for line := range strings.Lines(out.String()) {
		got = append(got, line[len("15:04:05 "):])
	}
	want := "a\uFFFD[2J (shared): ci/1/x waits\na (2 permits): granted to ci/1/x (o), token 9\na: lost by a client " +
		"without a session (max_hold)\n"
	if strings.Join(got, "") != want || f.after != 7 {
		t.Errorf("%q, then after %d", got, f.after)
	}
	assert.ErrorIs(t, f.event(&out, operator.Event{Data: []byte("<html>")}), operator.ErrNotLockd)
}

// Replayed events show their original time.
func TestTimeOfPastEvents(t *testing.T) {
	set := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	c := clock{set, 90_000}
	if got := c.time(30_000); !got.Equal(set.Add(-time.Minute)) {
		t.Errorf("got %v; want a minute earlier", got)
	}
	if got := time.Since(c.time(90_001)); got > time.Minute {
		t.Errorf("a new one: %v ago", got)
	}
	if got := formatTime(set); got != "2026-03-01 12:00:00" {
		t.Errorf("got %q; want %q", got, "2026-03-01 12:00:00")
	}
}
