package history

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"olympos.io/encoding/edn"
)

// A history can be one map per line, a vector, a list, or records.
func TestFromJepsen(t *testing.T) {
	lines := []string{
		`{:type :invoke, :f :acquire, :process 3, :time 10, :value nil, :index 0}`,
		`{:type :info, :f :start, :process :nemesis, :time 11, :value #{:n1 "n2" \] 0.5}, :index 1}`,
		`{:type :invoke, :f :release, :process 1, :time 9, :index 2}`,
		`{:type :ok, :f :acquire, :process 3, :time 20, :value {:fence 7}, :index 3}`,
		`{:type :fail, :f :release, :process 1, :time 30, :error [:not-held "says \"it\"\n"], :index 4}`,
		`{:type :invoke, :f :release, :process 3, :time 40N, :index 5}`,
		`{:type :info, :f :release, :process 3, :time 50, :error #error {:cause "no response" :of #object[java.net.Socket 0x3f "closed"]}, :index 6}`,
	}
	want := History{
		{ID: 0, Client: 3, Kind: Acquire, Session: 3, Owner: "0", Wants: []LockSpec{{Name: "lock", Mode: Exclusive}},
			Wait: -1,
			Call: 10, Return: 20, Status: OK, Tokens: []uint64{7}},
		{ID: 2, Client: 1, Kind: Release, Session: 1, Call: 11, Return: 30, Status: Fail, Code: "not_held"},
		{ID: 5, Client: 3, Kind: Release, Session: 3, Call: 40, Status: Unknown},
	}
	for name, text := range map[string]string{
		"lines":    strings.Join(lines, "\n"),
		"a vector": "; of a run\n[" + strings.Join(lines, ",\n ") + "]\n",
		"a list":   "(" + strings.Join(lines, "#_ {:left out} ") + ")",
		"records":  "#jepsen.history.Op" + strings.Join(lines, "\n#jepsen.history.Op"),
	} {
		got, err := FromJepsen(strings.NewReader(text), Lock{})
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v %v, want %+v", name, got, err, want)
		}
	}
}

// The holder depends on the description of the lock and on the client in the maps.
func TestFromJepsenWithClients(t *testing.T) {
	const text = `
{:process 0 :type :invoke :f :acquire :value ["x" nil]}
{:process 0 :type :info :f :acquire :value ["x" {:client "n1"}]}
{:process 1 :type :invoke :f :acquire :value [:y nil]}
{:process 1 :type :ok :f :acquire :value [:y {:client "n2"}]}
{:process 2 :type :invoke :f :release :value ["x" nil] :client "n1"}
{:process 2 :type :ok :f :release :value ["x" nil]}
{:process 1 :type :invoke :f :acquire :value ["x" nil]}`
	h, err := FromJepsen(strings.NewReader(text), Lock{Keyed: true, Reentrant: true, Limit: 4})
	if err != nil || len(h) != 4 {
		t.Fatalf("got %v, %v; want four operations", h, err)
	}
	x := []LockSpec{{Name: "x", Mode: Permits, Permits: 1, Limit: 4}}
	switch {
	case !reflect.DeepEqual(h[0].Wants, x) || h[0].Owner != "":
		t.Errorf("got %v; want a request for x without an owner", h[0])
	case h[0].Session != h[2].Session, h[0].Client == h[2].Client: // one client, two processes
		t.Errorf("got %v, %v; want one session with two clients", h[0], h[2])
	case h[1].Session == h[0].Session, h[1].Session == h[3].Session: // two clients, two locks
		t.Errorf("got %v, %v, %v; want a separate session for the second operation", h[0], h[1], h[3])
	case h[3].Status != Unknown || h[3].Return != 0:
		t.Errorf("got %v; want an unknown outcome that never returns", h[3])
	}
}

func TestFromJepsenRefuses(t *testing.T) {
	const ask = "{:process 1 :type :invoke :f :acquire}\n"
	const keyed = "{:process 1 :type :invoke :f :acquire :value [:x nil]}\n"
	const granted = "{:process 1 :type :ok :f :acquire "
	for name, c := range map[string]struct {
		text, want string
		lock       Lock
	}{
		"no map":                 {text: "[1]", want: "element 0 is not a map"},
		"half a map":             {text: ask + "{:process 1", want: "line 2"},
		"a key alone":            {text: "{:process}", want: "no value"},
		"another bracket":        {text: "{:process 1]", want: "unmatched"},
		"a string without end":   {text: `{:error "x`, want: "unterminated"},
		"a bad escape":           {text: `{:error "\q"}`, want: "invalid escape"},
		"an empty tag":           {text: "# ", want: "without a tag"},
		"a tag at the end":       {text: "#inst", want: "want a value"},
		"nested too deep":        {text: strings.Repeat("[", 100), want: "too deep"},
		"tags without an end":    {text: strings.Repeat("#a ", 100), want: "too deep"},
		"not a lock operation":   {text: "{:process 1 :type :invoke :f :read}", want: ":f is read"},
		"no type":                {text: "{:process 1 :f :acquire}", want: ":type is"},
		"two calls in flight":    {text: ask + ask, want: "operation 0 is still pending"},
		"no invocation":          {text: "{:process 1 :type :ok :f :acquire}", want: "without an :invoke"},
		"wrong completion":       {text: ask + "{:process 1 :type :ok :f :release}", want: "without an :invoke"},
		"more after the unknown": {text: ask + "{:process 1 :type :info :f :acquire}" + ask, want: "operation pending"},
		"no key":                 {text: ask, want: "want [name value]", lock: Lock{Keyed: true}},
		"two clients":            {text: "{:process 1 :client 1}{:process 1 :client 2}", want: "client 1 and client 2"},
		"a quoted token":         {text: ask + granted + `:fence "5"}`, want: `line 2: the token is "5"`},
		"a huge token":           {text: ask + granted + ":fence 18446744073709551616N}", want: "line 2: the token is"},
		"two tokens":             {text: ask + granted + ":fence 1 :value {:token 2}}", want: "line 2: two tokens"},
		"a key twice":            {text: ask + granted + ":fence 1 :fence 2}", want: "line 2: :fence appears twice"},
		"a bare value":           {text: ask + granted + ":value 7}", want: "line 2: no check reads the :value 7"},
		"a name, but not keyed":  {text: keyed, want: "line 1: no check reads the :value"},
		"a name elsewhere":       {text: ask + granted + ":lock :x}", want: "line 2: no check reads :lock"},
		"a named process":        {text: ask + `{:process "a" :f :acquire}`, want: `line 2: :process is "a"`},
		"a client in a vector":   {text: ask + granted + ":client [1]}", want: "line 2: :client must be"},
		"another name": {text: keyed + granted + ":value [:y nil]}", want: "line 2: the lock y",
			lock: Lock{Keyed: true}},
		"no client": {text: "{:process 1 :client 1}{:process 2 :type :ok}", want: "process 2 has no :client"},
		"a crash of any client": {
			text: "{:process 0 :client 1}{:process 1 :client 1}{:process 2 :type :info}", want: "process 2 has no :client",
		},
		"a name instead of an ID": {
			text: `{:process 1 :type :invoke :f :acquire :value "x"}` + granted + "}", want: "no check reads the :value x",
		},
		"JSON with a key twice": {text: `{"process":1,"f":"acquire","f":"release"}`, want: `line 1: "f" appears twice`},
		"truncated JSON":        {text: "[{\"process\":1},\n{\"process\":", want: "line 2: unexpected end of JSON input"},
		"JSON nested too deep":  {text: `{"f":` + strings.Repeat("[", 100), want: "too deep"},
	} {
		if h, err := FromJepsen(strings.NewReader(c.text), c.lock); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v %v, want %q", name, h, err, c.want)
		}
	}
}

// This parser and a third-party one agree on the output of WriteEDN.
func TestReadersAgree(t *testing.T) {
	var file bytes.Buffer
	require.NoError(t, WriteEDN(&file, all()))
	var want []map[edn.Keyword]any
	require.NoError(t, edn.Unmarshal(file.Bytes(), &want))
	got, err := eventsOf(file.Bytes())
	if err != nil || len(got) != len(want) || len(got) == 0 {
		t.Fatalf("got %d events and %v; want the %d of the other parser", len(got), err, len(want))
	}
	for i := range want {
		owner := func(v any) any { return v.(map[any]any)[edn.Keyword("owner")] }(want[i]["value"])
		inner := got[i].get("value").(ednMap)
		switch {
		case got[i].get("time") != want[i]["time"], got[i].get("index") != want[i]["index"], inner.get("owner") != owner,
			string(got[i].get("f").(keyword)) != string(want[i]["f"].(edn.Keyword)):
			t.Errorf("%v, want %v", got[i], want[i])
		}
	}
}

// No input causes a panic, and every accepted input is a valid history.
func FuzzFromJepsen(f *testing.F) {
	f.Add([]byte(`[{:process 1 :type :invoke :f :acquire} {:process 1 :type :ok :f :acquire :value ["k" {:fence 2}]}]`),
		true)
	f.Add([]byte(`#jepsen.history.Op{:process 0, :type :fail :error [:x "\u0041"] #_ \} :value #{1 2.5}} ; end`), false)
	f.Add([]byte(`[{"process":0,"type":"invoke","f":"acquire","value":"a"},
		{"process":0,"type":"ok","f":"acquire","value":{"client":"c","fence":2,"uid":"a"}}]`), false)
	f.Fuzz(func(t *testing.T, text []byte, keyed bool) {
		h, err := FromJepsen(bytes.NewReader(text), Lock{Keyed: keyed})
		if err != nil {
			return
		}
		require.NoError(t, h.Validate())
		require.NoError(t, Save(&bytes.Buffer{}, h))
	})
}
