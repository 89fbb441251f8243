package history

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"olympos.io/encoding/edn"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

// all returns a history in which every field is used.
func all() History {
	return History{
		{ID: 1, Client: 1, Kind: Open, Session: 7, TTL: 1e9, Call: 1, Return: 2, Status: OK},
		{ID: 2, Client: 1, Node: "n1", Kind: Acquire, Session: 7, Owner: `o"\` + "\n", Wait: -1, Grant: 3, Call: 3, Return: 9,
			Status: OK,
			Wants: []LockSpec{{Name: "a", Mode: Exclusive}, {Name: "b", Mode: Shared},
				{Name: "s", Mode: Permits, Permits: 2, Limit: 3}},
			Tokens: []uint64{4, 5, 6}, Count: 1, Queued: &Position{Index: 4, Order: 1}, At: &Position{Index: 5, Order: 2}},
		{
			ID: 3, Client: 2, Kind: Inspect, Name: "a", Call: 4, Return: 8, Status: OK,
			Holders: []Holder{{Session: 7, Mode: Exclusive, Token: 4}},
		},
		{
			ID: 4, Client: 2, Kind: Acquire, Session: 7, Wants: []LockSpec{{Name: "a", Mode: Exclusive}}, Call: 9, Return: 10,
			Status: Fail, Code: NoSession,
		},
		{ID: 5, Client: 1, Kind: Release, Session: 7, Grant: 3, Call: 10, Status: Unknown},
		{ID: 6, Client: 1, Kind: Ended, Session: 7, Call: 11, Return: 12, Status: OK},
	}
}

func TestSaveAndLoad(t *testing.T) {
	var file bytes.Buffer
	require.NoError(t, Save(&file, all()))
	got, err := Load(strings.NewReader("# a comment\n\n" + file.String()))
	require.NoError(t, err)
	if !reflect.DeepEqual(got, all()) {
		t.Fatalf("%+v, want %+v", got, all())
	}
}

// If a process is killed while writing a line, all its calls and earlier responses survive.
func TestRecordEach(t *testing.T) {
	var file bytes.Buffer
	r := RecordEach(func(o Op) {
		assert.NoError(t, Save(&file, History{o}))
	})
	first, second := r.Call(Op{Client: 1, Kind: Open}), r.Call(Op{Client: 2, Kind: Open})
	second.Session = 7
	r.Return(second, OK, "")
	r.Return(first, Fail, Unavailable)
	first.Status, first.Code, first.Return = Unknown, "", 0
	text := file.String()
	for what, rest := range map[string]string{
		"between two lines": text[:strings.LastIndex(text[:len(text)-1], "\n")+1],
		"in a line":         text[:len(text)-2],
	} {
		got, err := LoadEach(strings.NewReader(rest))
		if want := (History{*first, *second}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("killed %s: %v, %v; want %v", what, got, err, want)
		}
	}
}

// The history in README.md can be loaded.
func TestReadme(t *testing.T) {
	lines := markdown.Read(t, "../README.md").Section("A history in JSON").Sample("")
	h, err := Load(strings.NewReader(lines))
	if err != nil || len(h) != 5 || h[4].ID != 5 {
		t.Fatalf("%d operations, %v", len(h), err)
	}
}

func TestLoadRefuses(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"no JSON": {"{", "line 1"},
		"two on a line": {`{"id":1,"kind":"close","call":1,"return":2,"status":"ok"} {"id":2}`,
			"more than one JSON object"},
		"trailing data": {`{"id":1,"kind":"close","call":1,"return":2,"status":"ok"}]`, "more than one JSON object"},
		"an unknown field": {`{"id":1,"kind":"close","call":1,"return":2,"status":"ok","speed":9}`,
			`unknown field "speed"`},
		"a store without a lock": {`{"id":1,"kind":"store","value":"v","call":1,"return":2,"status":"ok"}`, "one name"},
		"an unknown kind":        {`{"id":1,"kind":"seize","call":1,"return":2,"status":"ok"}`, "unknown kind"},
		"no status":              {`{"id":1,"kind":"close","call":1,"return":2}`, "unknown status"},
		"an early return":        {`{"id":1,"kind":"close","call":3,"return":2,"status":"ok"}`, "return precedes call"},
		"no response":            {`{"id":1,"kind":"close","call":3,"status":"ok"}`, "without a response"},
		"an acquire of nothing":  {`{"id":1,"kind":"acquire","call":1,"return":2,"status":"ok"}`, "has no locks"},
		"too few tokens": {
			`{"id":1,"kind":"acquire","wants":[{"name":"a","mode":"shared"},{"name":"b","mode":"shared"}],"tokens":[1],"call":1,"return":2,"status":"ok"}`,
			"1 tokens for 2 names"},
		"no permits": {`{"id":1,"kind":"acquire","wants":[{"name":"a","mode":"permits"}],"call":1,"return":2,"status":"ok"}`,
			"no permits"},
		"no mode": {`{"id":1,"kind":"acquire","wants":[{"name":"a"}],"call":1,"return":2,"status":"ok"}`,
			"unknown mode"},
		"an empty name": {`{"id":1,"kind":"acquire","wants":[{"mode":"shared"}],"call":1,"return":2,"status":"ok"}`,
			"empty name"},
		"inspect without name": {`{"id":1,"kind":"inspect","call":1,"return":2,"status":"ok"}`, "no name"},
		"one twice": {`{"id":1,"kind":"close","call":1,"return":2,"status":"ok"}` + "\n" +
			`{"id":1,"kind":"close","call":3,"return":4,"status":"ok"}`, "twice"},
		"two calls in flight": {`{"id":1,"client":1,"kind":"close","call":1,"return":4,"status":"ok"}` + "\n" +
			`{"id":2,"client":1,"kind":"close","call":3,"return":5,"status":"ok"}`, "operation pending"},
		"two without a session": {
			`{"client":1,"kind":"acquire","wants":[{"name":"a","mode":"exclusive"}],"call":1,"return":2,"status":"ok"}` + "\n" +
				`{"client":2,"kind":"acquire","wants":[{"name":"a","mode":"exclusive"}],"call":3,"return":4,"status":"ok"}`,
			`a "session" of its own`},
		"too many errors": {strings.Repeat(`{"id":1,"kind":"seize","call":1,"return":2,"status":"ok"}`+"\n", 100), "more"},
		"more after the unknown": {`{"id":1,"client":1,"kind":"close","call":1,"status":"unknown"}` + "\n" +
			`{"id":2,"client":1,"kind":"close","call":3,"return":5,"status":"ok"}`, "operation pending"},
	} {
		if _, err := Load(strings.NewReader(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// A third-party EDN parser accepts the output of WriteEDN.
func TestEDN(t *testing.T) {
	var file bytes.Buffer
	require.NoError(t, WriteEDN(&file, all()))
	type event struct {
		Index   int
		Time    int64
		Process any
		Type    edn.Keyword
		F       edn.Keyword
		Value   struct {
			Session uint64
			Owner   string
			Wants   []struct {
				Name           string
				Mode           edn.Keyword
				Permits, Limit int
			}
			Tokens []uint64
			Error  edn.Keyword
		}
	}
	var events []event
	if err := edn.Unmarshal(file.Bytes(), &events); err != nil {
		t.Fatalf("%v in\n%s", err, file.String())
	}
	if len(events) != 2*len(all()) {
		t.Fatal(len(events), "events")
	}
	open := map[any]bool{}
	for i, e := range events {
		if e.Index != i || i > 0 && e.Time < events[i-1].Time {
			t.Fatalf("event %d: %+v", i, e)
		}
		if e.Type == "invoke" == open[e.Process] {
			t.Fatalf("event %d: %v of process %v", i, e.Type, e.Process)
		}
		open[e.Process] = e.Type == "invoke"
		switch {
		case e.Type == "ok" && e.F == "acquire":
			if e.Value.Owner != all()[1].Owner || len(e.Value.Wants) != 3 || e.Value.Wants[2].Limit != 3 ||
				len(e.Value.Tokens) != 3 {
				t.Fatalf("got %+v; want the owner, three names and three tokens", e)
			}
		case e.Type == "fail" && e.Value.Error != "no-session":
			t.Fatalf("got %+v; want a failure only for the missing session", e)
		}
	}
	if last := events[len(events)-1]; last.Type != "info" && last.F != "ended" {
		t.Fatalf("got %+v; want a last event that is info or ended", last)
	}
}

// The histories in the checkers' test data can be exported.
func TestEDNOfFiles(t *testing.T) {
	paths, err := filepath.Glob("../internal/checker/testdata/*/*.jsonl")
	if err != nil || len(paths) == 0 {
		t.Fatalf("got %v, %v; want some histories", paths, err)
	}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		h, err := Load(bytes.NewReader(data))
		if err != nil {
			t.Fatalf("got %v, %v; want no error", path, err)
		}
		var file bytes.Buffer
		var events []map[edn.Keyword]any
		if err := WriteEDN(&file, h); err != nil {
			t.Fatalf("got %v, %v; want no error", path, err)
		}
		if err := edn.Unmarshal(file.Bytes(), &events); err != nil || len(events) != 2*len(h) {
			t.Fatalf("%s: got %v and %d events; want two for each operation", path, err, len(events))
		}
	}
}
