//go:build unix

package clientdriver

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func shell(t *testing.T, script string) *Process {
	t.Helper()
	p, err := Start(Options{Command: []string{"sh", "-c", script}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

func TestResponsesInAnyOrder(t *testing.T) {
	p := shell(t, `read a; read b; read c
		echo '{"id":3,"error":"deadlock","message":"a cycle"}'
		echo '{"id":2,"ok":false}'
		echo '{"lost":1}'
		echo '{"id":1,"ok":true,"tokens":["18446744073709551615"]}'`)
	acquire := Request{Op: "acquire", Locks: []Lock{{Name: "a"}}}
	granted, busy, failed := p.Send(acquire), p.Send(acquire), p.Send(acquire)
	<-p.Done()

	g, err := granted.Grant(t.Context())
	if err != nil || !slices.Equal(g.Tokens, []Token{1<<64 - 1}) {
		t.Fatalf("granted: %+v, %v", g, err)
	}
	<-g.Lost
	if g, err := busy.Grant(t.Context()); g != nil || err != nil {
		t.Errorf("busy: %+v, %v", g, err)
	}
	if _, err := failed.Grant(t.Context()); Code(err) != "deadlock" {
		t.Errorf("failed: %v", err)
	}
}

func TestBrokenPrograms(t *testing.T) {
	for script, want := range map[string]string{
		`read a; echo no module >&2; exit 3`:                "exit status 3; its stderr ends with:\nno module",
		`read a; echo hello; read b`:                        `"hello", which is not a response`,
		`read a; echo '{"id":7}'; read b`:                   "no request with that id",
		`read a; echo '{"id":1,"tokens":[12]}'; read b`:     "tokens must be strings",
		`read a; echo '{"ok":true}'; read b`:                `does not repeat the request's "id"`,
		`read a; while :; do printf %010000d 0; done; true`: "a line of more than",
	} {
		p := shell(t, script)
		_, err := p.Connect(t.Context(), nil, time.Second)
		if exits := strings.Contains(script, "exit"); p.BrokeProtocol() == exits {
			t.Errorf("%s: BrokeProtocol is %v", script, exits)
		}
		if !errors.Is(err, ErrEnded) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
}

func TestPausedProgramBlocksNoCaller(t *testing.T) {
	p := shell(t, `cat >/dev/null; echo '{"id":1,"ok":true}'`)
	if err := p.Pause(); err != nil {
		t.Fatal(err)
	}
	call := p.Send(Request{Op: "inspect", Name: strings.Repeat("more than a pipe holds", 10_000)})
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := call.Wait(canceled); !errors.Is(err, context.Canceled) {
		t.Fatalf("while paused: %v", err)
	}
	if err := errors.Join(p.Resume(), p.Exit(t.Context())); err != nil {
		t.Fatal(err)
	}
	if r, err := call.Wait(t.Context()); !r.OK {
		t.Errorf("after resuming: %+v, %v", r, err)
	}
}
