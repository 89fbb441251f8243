package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// Two services for one lock would allow two holders. The command line therefore overrides both
// variables, and selecting two services is an error.
func TestWhichService(t *testing.T) {
	for _, c := range []struct {
		args, endpoints, backend string
		want                     string // "" is an error
	}{
		{want: "lockd://" + EndpointDefault},
		{endpoints: "a:1,b:1", want: "lockd://a:1,b:1"},
		{backend: "local:///a", want: "local:///a"},
		{endpoints: "a:1", backend: "local:///a"},
		{args: "--endpoints=b:1", endpoints: "a:1", backend: "local:///a", want: "lockd://b:1"},
		{args: "--backend=local:///b", endpoints: "a:1", backend: "local:///a", want: "local:///b"},
		{args: "--backend=local:///b --endpoints=b:1"},
		{args: "--endpoints=b"},
		{args: "--endpoints="},
	} {
		t.Setenv("LOCKD_CONFIG", os.DevNull)
		t.Setenv("LOCKD_ENDPOINTS", c.endpoints)
		t.Setenv("LOCKD_BACKEND", c.backend)
		var f Service
		command := new(cobra.Command)
		f.AddFlags(command)
		require.NoError(t, command.ParseFlags(strings.Fields(c.args)))
		err := cmp.Or(Configure(command.Flags()), f.Check())
		if (err == nil) != (c.want != "") || err == nil && f.String() != c.want || err != nil && ExitCode(err) != ExitUsage {
			t.Errorf("%+v: got %s, %v; want the row's service, or else a usage error", c, &f, err)
		}
	}
}

// Messages have no passwords.
func TestServiceWithoutPassword(t *testing.T) {
	for url, want := range map[string]string{
		"other://user:secret@host:1/0?a=secret": "other://host:1/0",
		"local:///run/a@b":                      "local:///run/a@b",
		"lockd://a:1,b:1?spread=1":              "lockd://a:1,b:1",
	} {
		if got := (&Service{backend: url}).String(); got != want {
			t.Errorf("%s: got %s; want %s", url, got, want)
		}
	}
}

// The user is not shown the packages and contexts through which an error has passed.
func TestPlainErrors(t *testing.T) {
	for chain, want := range map[string]string{
		`lockapi: inspect "x": inspect: app needs the right`:        `inspect "x": app needs the right`,
		"members add: cluster: refused: context deadline exceeded":  "members add: refused: timed out",
		`--backend: lockapi: open: invalid request: it needs a URL`: "--backend: invalid request: it needs a URL",
		"no such command: open":                                     "no such command: open",
	} {
		if got := plain(chain); got != want {
			t.Errorf("%q, not %q", got, want)
		}
	}
}

// An error can contain strings from a node or from other users. They must not control the terminal.
func TestPrintedErrors(t *testing.T) {
	var out strings.Builder
	said := logqueue.NewWriter(&out)
	End("lockd ls", Error(ExitFailure, errors.New("a\x1b[2J\r\u009b1m\nb")), said, nil)
	said.Flush()
	if got, want := out.String(), "lockd: a\ufffd[2J\ufffd\ufffd1m\nb\n"; got != want {
		t.Errorf("%q, not %q", got, want)
	}
}

// A node that rejects a client is running, and its own message names the limit and the remedy.
func TestOverloadedNode(t *testing.T) {
	refused := backend.Overloaded("connections of 10.0.0.1: close some", 5)
	err := WithExitCode(&remote.UnreachedError{Endpoints: []remote.EndpointError{{Endpoint: "a:1", Err: refused}}})
	if text := err.Error(); ExitCode(err) != ExitUnavailable || strings.Contains(text, "running") ||
		!strings.Contains(text, "a:1 ("+refused.Error()+")") {
		t.Errorf("got %v; want ExitUnavailable with the node's own message", err)
	}
}

// An unauthenticated client gets a hint about the credential flags. An authenticated one does not.
func TestAdviceForUnknownClient(t *testing.T) {
	for _, d := range []*access.Denied{{}, {Identity: "app"}} {
		err := WithExitCode(fmt.Errorf("inspect: %w", d))
		if ExitCode(err) != exitForbidden || strings.Contains(err.Error(), "--auth-token-file FILE") != d.Unknown() {
			t.Errorf("got %v; want exitForbidden, with a hint only for an unknown client", err)
		}
	}
}

// Without a leader, the hint is to query a node that responds.
func TestAdviceWithoutLeader(t *testing.T) {
	err := unreachedError(&remote.UnreachedError{Endpoints: []remote.EndpointError{{Endpoint: "a:1",
		Err: errors.New("connection refused")}, {Endpoint: "b:2"}}})
	if !strings.HasSuffix(err.Error(), "run lockd status --endpoints b:2") {
		t.Errorf("got %v; want an error that ends with %q", err, "run lockd status --endpoints b:2")
	}
}
