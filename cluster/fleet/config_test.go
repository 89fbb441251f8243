package fleet

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

func TestExactlyOneOfJoinDiscoverAndAlone(t *testing.T) {
	key, discover := []byte(testKey), new(testFleet).discover
	for _, tc := range []struct {
		config Config
		field  string
	}{
		{Config{}, "Join"},
		{Config{Join: []string{""}, Key: key}, "Join"},
		{Config{Join: []string{"127.0.0.1:1"}, Discover: discover, Key: key, Listen: "127.0.0.1:0"}, "Discover"},
		{Config{Alone: true, Join: []string{"127.0.0.1:1"}}, "Alone"},
		{Config{Alone: true, Discover: discover}, "Alone"},
		{Config{Alone: true, Key: key, Join: []string{"127.0.0.1:1"}}, "Alone"},
		{Config{Alone: true, Key: key, Listen: ":0"}, "Listen"},
		{Config{Alone: true, Key: key, Listen: "192.0.2.1:7600"}, "Listen"},
		{Config{Alone: true, Key: key, Advertise: "192.0.2.1:7600"}, "Advertise"},
		{Config{Alone: true, OtherKeys: [][]byte{key}}, "Key"},
	} {
		_, err := Open(t.Context(), tc.config)
		if bad, ok := errors.AsType[*cluster.ConfigError](err); !ok || bad.Fields[0].Field != tc.field {
			t.Errorf("%+v: got %v; want an error about %s", tc.config, err, tc.field)
		}
	}
}

// A program that is restarted after each refusal must not fill the disk.
func TestRequireRefusesAlone(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	c := Config{Alone: true}
	c.Client.Require.Survives = capability.SurvivesMinority
	_, err := Open(t.Context(), c)
	require.ErrorIs(t, err, lockapi.ErrUnsupported)
	left, err := os.ReadDir(temporary)
	require.NoError(t, err)
	require.Empty(t, left, "the replica has left its directory behind")
}

// A copy of a lone replica has its own node, and so shares no session.
func TestAloneDetectsNoCopies(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	c := Config{Alone: true}
	c.Client.Require.Copies = true
	_, err := Open(t.Context(), c)
	require.ErrorIs(t, err, lockapi.ErrUnsupported)
}

func TestRequireAcceptsJoin(t *testing.T) { bubble.Test(t, testRequireAcceptsJoin) }

func testRequireAcceptsJoin(t *testing.T) {
	f := newTestFleet(t, func(c *Config) {
		c.Client.Require = capability.Set{Survives: capability.SurvivesMinority, Copies: true}
	})
	f.launch(f.list())
}

func TestPrintedConfigOmitsKeys(t *testing.T) {
	c := Config{Join: []string{"billing:7600"}, Key: []byte(testKey), OtherKeys: [][]byte{[]byte(testKey)}}
	public := Config{Join: c.Join}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x"} {
		want := fmt.Sprintf(verb, public)
		for _, printed := range []any{c, &c} {
			if got := fmt.Sprintf(verb, printed); got != want {
				t.Errorf("%s: %s, want %s", verb, got, want)
			}
		}
	}
}
