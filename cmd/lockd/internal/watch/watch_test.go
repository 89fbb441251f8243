package watch

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cmd/lockd/internal/nodes"
	"github.com/lockd-io/lockd/jepsen/systemtest/assert"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
)

// If the only node has discarded the requested events, watch warns and continues with new ones.
func TestTooLate(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("after") != "0" {
			w.WriteHeader(http.StatusGone)
			fmt.Fprint(w, `{"error":"not kept","code":"too_late"}`)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(w, ": events\nid: 9\n\ndata: {\"what\":\"ended\",\"name\":\"a\"}\n\n")
	}))
	defer node.Close()
	var said strings.Builder
	seen := &until{text: "released"}
	command := Command()
	command.SetArgs([]string{"--after", "5", "--endpoints", node.Listener.Addr().String()})
	command.SetOut(seen)
	command.SetErr(&said)
	command.SilenceErrors, command.SilenceUsage = true, true
	if err := command.ExecuteContext(t.Context()); !errors.Is(err, errSeen) {
		t.Errorf("%v, after %q", err, said.String())
	}
	if got := said.String(); !strings.Contains(got, "no longer has the events after 5") ||
		strings.Contains(got, "no node responds") {
		t.Errorf("%q", got)
	}
}

var errSeen = errors.New("seen")

// until is a writer that fails once it has received a string.
type until struct{ text string }

func (u *until) Write(b []byte) (int, error) {
	if strings.Contains(string(b), u.text) {
		return 0, errSeen
	}
	return len(b), nil
}

// Events become sentences without terminal escapes, and the last index is kept for resuming.
func TestEvents(t *testing.T) {
	var f flags
	var out strings.Builder
	for _, e := range []nodes.Event{
		{Data: []byte(`{"index":7,"what":"queued","name":"a\u001b[2J","session":"3","label":"ci/1/x","mode":"shared"}`)},
		{Data: []byte(`{"index":7,"what":"left","name":"a","session":"3","label":"ci/1/x","mode":"shared"}`)},
		{Data: []byte(`{"index":7,"what":"granted","name":"a","session":"3","label":"ci/1/x","owner":"o","mode":"permits","permits":2,"token":"9"}`)},
		{ID: "7"},
		{Data: []byte(`{"index":8,"what":"ended","why":"max_hold","name":"a","session":"0","mode":"exclusive"}`)},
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
	assert.ErrorIs(t, f.event(&out, nodes.Event{Data: []byte("<html>")}), nodes.ErrNotLockd)
}

// Replayed events show their original time.
func TestTimeOfPastEvents(t *testing.T) {
	set := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	c := clock{set, 90_000}
	if got := c.time(30_000); !got.Equal(set.Add(-time.Minute)) {
		t.Errorf("%v", got)
	}
	if got := time.Since(c.time(90_001)); got > time.Minute {
		t.Errorf("a new one: %v ago", got)
	}
	if got := formatTime(set); got != "2026-03-01 12:00:00" {
		t.Errorf("%q", got)
	}
}
