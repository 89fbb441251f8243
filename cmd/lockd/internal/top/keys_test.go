package top

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

func TestKeys(t *testing.T) {
	type state struct {
		selection, opened, filter string
		typing, clients, quit     bool
	}
	page := &overview.Page{Locks: []overview.Lock{{Name: "a"}, {Name: "bX", Grants: 1}, {Name: "cx", WaiterCount: 1}}}
	for keys, want := range map[string]state{
		"j j k":            {selection: "cx"},
		"j n":              {selection: "a"},
		"w":                {selection: "cx"},
		"n t":              {selection: "bX"},
		"q":                {selection: "bX", quit: true},
		"c":                {selection: "bX", clients: true},
		"c c":              {selection: "bX"},
		"enter escape":     {selection: "bX"},
		"/ q":              {filter: "q", typing: true},
		"/ q enter":        {selection: "bX", opened: "q"},
		"/ q escape":       {selection: "bX"},
		"/ down x enter":   {selection: "bX", filter: "x"},
		"/ A enter":        {selection: "a", filter: "A"},
		"/ a enter escape": {selection: "bX"},
	} {
		var m model
		m.apply(update{err: io.EOF}, time.Time{})
		m.apply(update{page: page}, time.Time{})
		require.NoError(t, m.err, "after a new page")
		for key := range strings.FieldsSeq(keys) {
			m.press(keyEvent(key), time.Time{})
		}
		if got := (state{m.selection, m.opened, m.filter, m.typing, m.clients, m.quit}); got != want {
			t.Errorf("%s: %+v, want %+v", keys, got, want)
		}
	}
}

// Every key press calls follow. Only another lock replaces the stream, and ends the old one.
func TestOpeningLockReplacesStream(t *testing.T) {
	requests := make(chan context.Context, 10)
	endpoint, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Context()
		fakeNode("n1")(w, r)
	})
	s := open(t, endpoint)
	s.follow(t.Context(), "a")
	first, request := s.updates, <-requests
	s.follow(t.Context(), "a")
	require.True(t, s.updates == first, "the stream is replaced for the same lock")
	s.follow(t.Context(), "b")
	require.Equal(t, "b", (<-s.updates).lock, "the page is not for the opened lock")
	kit.WaitFor(t, "the old stream ends", func() bool { return request.Err() != nil })
}
