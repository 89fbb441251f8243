package workload

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

// replay runs a sequence of reads and writes and returns the tally. r1 is a read by application 1
// with token 1, and w1 is its write based on that read.
func replay(t *testing.T, r AnyResource, steps string) Tally {
	t.Helper()
	read := map[int]ReadResult{}
	for _, step := range strings.Fields(steps) {
		var what byte
		var who int
		if _, err := fmt.Sscanf(step, "%c%d", &what, &who); err != nil {
			t.Fatalf("got %v, %v; want no error", step, err)
		}
		var err error
		switch what {
		case 'r':
			read[who], err = r.Read(ReadRequest{Client: who, Token: uint64(who)})
		case 'w':
			err = r.Write(WriteRequest{
				Client: who, Token: uint64(who), Fenced: read[who].Fenced + 1, Unfenced: read[who].Unfenced + 1,
			})
		default:
			t.Fatalf("got %v; want a read or a write", step)
		}
		require.NoError(t, err)
	}
	tally, err := r.Tally()
	require.NoError(t, err)
	return tally
}

var sequences = map[string]struct {
	steps                    string
	refused, lost, twinsLost int
}{
	"sequential":                           {"r1 w1 r1 w1 r2 w2", 0, 0, 0},
	"paused before it writes":              {"r1 r2 w2 r2 w2 r2 w2 w1", 1, 0, 3},
	"paused, and writes after it was read": {"r1 r2 w1 w2", 1, 0, 1},
	"paused, and reads and writes on":      {"r1 w1 r2 w2 r1 w1", 1, 0, 0},
	"two paused":                           {"r1 r2 r3 w3 w1 w2", 2, 0, 2},
	"the first is late again":              {"r1 w1 r2 w2 r1 r2 w2 w1", 1, 0, 1},
	// Fencing cannot help if two concurrent holders share a token.
	"two with one token": {"r1 w1 r1 w1 w1", 0, 1, 1},
}

func TestResource(t *testing.T) {
	for name, s := range sequences {
		got := replay(t, new(Resource), s.steps)
		if got.Refused != s.refused || got.Lost() != s.lost || got.TwinLost() != s.twinsLost {
			t.Errorf("%s: %s gives %v", name, s.steps, got)
		}
	}
}

func TestOvertaken(t *testing.T) {
	r := new(Resource)
	replay(t, r, "r1 w1 r2")
	var last uint64
	for _, token := range []uint64{1, 2, 3, 2} {
		got, err := r.Read(ReadRequest{Client: 9, Token: token})
		overtaken := token == 1 || last == 3
		last = token
		if err != nil || got.Overtaken != overtaken || got.Fenced != 1 {
			t.Errorf("token %d sees %+v, %v", token, got, err)
		}
	}
}

func TestAtWork(t *testing.T) {
	r := new(Resource)
	for _, s := range []struct {
		script string
		who    int
	}{{"", 0}, {"r1", 1}, {"r1 w1", 0}, {"r1 r2", 2}, {"r3 r4 w3", 4}, {"r4 w4", 0}} {
		if got := replay(t, r, s.script); got.AtWork != s.who {
			t.Errorf("%q leaves %d at work", s.script, got.AtWork)
		}
	}
}

// Another process uses the same resource.
func TestRemoteResource(t *testing.T) {
	defer goleak.VerifyNone(t)
	for _, address := range []string{"127.0.0.1:0", filepath.Join(t.TempDir(), "resource")} {
		l, err := Listen(address)
		require.NoError(t, err)
		resource, served := new(Resource), make(chan error, 1)
		go func() { served <- resource.Serve(l) }()
		one, two := share(t, l), share(t, l)
		if got := replay(t, one, "r1 r2 w2 w1"); got.Refused != 1 || got.TwinLost() != 1 {
			t.Errorf("got %v; want one refused write, and one lost by the twin", got)
		}
		seen, err := two.Read(ReadRequest{Client: 3, Token: 3})
		if want := (ReadResult{Fenced: 1, Unfenced: 1}); err != nil || seen != want {
			t.Errorf("got %+v, %v; want %+v", seen, err, want)
		}
		assert.NoError(t, errors.Join(l.Close(), one.Close(), two.Close(), <-served))
		if _, err := two.Read(ReadRequest{Client: 3, Token: 3}); err == nil {
			t.Error("read after Close")
		}
		if _, err := DialResource(l.Addr().String()); err == nil {
			t.Error("connected although no resource is served")
		}
	}
}

func share(t *testing.T, l net.Listener) *RemoteResource {
	t.Helper()
	s, err := DialResource(l.Addr().String())
	require.NoError(t, err)
	return s
}
