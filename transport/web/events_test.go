package web

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// Events are filtered by prefix and followed by the index to resume from. Discarded history is an
// error, and shutdown ends the stream.
func TestEvents(t *testing.T) {
	n := &fakeNode{}
	n.changes.Reset(20)
	n.changes.Add(27, []api.Change{
		{
			Index: 27, Kind: api.ChangeGranted, Name: "a/x", Session: 3, Label: "ci", Owner: "~1.1", Mode: api.Exclusive,
			Grant: 4, Token: 5, Reason: api.StatusOK,
		},
		{Index: 27, Kind: api.ChangeMessage, Name: "a/channel"},
		{Index: 27, Kind: api.ChangeEnded, Name: "b", Reason: api.StatusForced},
	})
	n.changes.Add(29, []api.Change{{
		Index: 29, Kind: api.ChangeEnded, Name: "a/y", Mode: api.Shared, Reason: api.StatusForced,
	}})
	s := serverFor(t, n, fixture{})
	h := httptest.NewServer(s.Handler())
	defer h.Close()
	lines := func(query, header string) []string {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, h.URL+"/v1/events"+query, nil)
		require.NoError(t, err)
		r.Header.Set("Last-Event-ID", header)
		answer, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer answer.Body.Close()
		var got []string
		for in := bufio.NewScanner(answer.Body); in.Scan(); {
			got = append(got, in.Text())
			if len(got) > 2 && strings.HasPrefix(in.Text(), "id: ") ||
				answer.StatusCode != http.StatusOK {
				break // the first id is where the stream begins
			}
		}
		return got
	}
	want := `: events|id: 20||data: {"index":27,"at_ms":0,"kind":"granted","name":"a/x","session":"3","label":"ci","mode":"exclusive","grant":"4","token":"5"}||` +
		`data: {"index":29,"at_ms":0,"kind":"ended","reason":"forced",` +
		`"name":"a/y","session":"0","mode":"shared"}||id: 29`
	if got := strings.Join(lines("?prefix=a%2F", "20"), "|"); got != want {
		t.Errorf("%s\nnot %s", got, want)
	}
	if got := lines("?after=20", ""); len(got) != 10 || got[9] != "id: 29" {
		t.Errorf("got %q; want ten lines, up to index 29", got)
	}
	for query, code := range map[string]string{"?after=1": "compacted", "?after=x": "invalid", "?prefx=a": "invalid"} {
		if got := strings.Join(lines(query, ""), ""); !strings.Contains(got, `"code":"`+code+`"`) {
			t.Errorf("%s: got %s; want a text with %q", query, got, `"code":"`+code+`"`)
		}
	}
	kit.WaitFor(t, "the followers have left", func() bool { return s.service.Usage.Total(usage.Followers) == 0 })
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		get(s.Handler(), "/v1/events")
	}()
	kit.WaitFor(t, "a follower", func() bool { return s.service.Usage.Total(usage.Followers) == 1 })
	assert.NoError(t, closeServer(t.Context(), s))
	<-ended
}

// A client that is too late learns where it can resume.
func TestOldestEvent(t *testing.T) {
	n := &fakeNode{}
	n.changes.Reset(20)
	w := get(serverFor(t, n, fixture{}).Handler(), "/v1/events?after=19")
	if oldest := w.Header().Get("Lockd-Oldest-Index"); w.Code != http.StatusGone || oldest != "20" {
		t.Errorf("%d, oldest %q", w.Code, oldest)
	}
}
