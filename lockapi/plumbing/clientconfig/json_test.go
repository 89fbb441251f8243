package clientconfig

import (
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/setting"
)

// The Python and JavaScript clients pass the same cases.
func TestSharedCases(t *testing.T) {
	var cases []struct {
		File, Error string
		Node        bool
		Settings    struct {
			Endpoints              []string
			Backend, CA, Cert, Key string
			AuthTokenFile          string `json:"auth-token-file"`
			EndpointsOnly          *bool  `json:"endpoints-only"`
		}
	}
	text, err := os.ReadFile("../../../clients/testdata/config.json")
	require.NoError(t, errors.Join(err, json.Unmarshal(text, &cases)))
	require.NotEmpty(t, cases, "want some cases")
	for _, c := range cases {
		content, err := setting.ReadText(write(t, t.TempDir(), FileName, c.File))
		require.NoError(t, err)
		got, err := parse(content)
		s := c.Settings
		want := Settings{s.Endpoints, s.Backend, s.EndpointsOnly, s.CA, s.Cert, s.Key, s.AuthTokenFile, Fleet{}}
		switch {
		case c.Node:
			if !errors.Is(err, errNodeFile) {
				t.Errorf("%q: got %v, want a node's file", c.File, err)
			}
		case c.Error != "":
			if err == nil || !strings.HasPrefix(err.Error(), c.Error) || strings.Contains(err.Error(), "SECRET") {
				t.Errorf("%q: got %v, want %q without the secret", c.File, err, c.Error)
			}
		case err != nil || !reflect.DeepEqual(got, want):
			t.Errorf("%q: got %+v, %v; want %+v", c.File, got, err, want)
		}
	}
}

func TestInvalidUTF8IsRejected(t *testing.T) {
	_, err := parse([]byte("{\"ca\": \"\xff\"}"))
	require.ErrorIs(t, err, errSyntax)
}

func TestSyntaxErrorNamesFileAndLine(t *testing.T) {
	path := write(t, t.TempDir(), FileName, "{\n\"ca\": \"a\"\n\"key\": \"b\"\n}")
	_, err := Resolve(Settings{}, path)
	if want := path + ": " + errSyntax.Error() + ": see line 3"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestFormat(t *testing.T) {
	want := Settings{Endpoints: []string{"[::1]:7600", "a:1"}, CA: `C:\it's "é"`, Cert: "c", Key: "k",
		AuthTokenFile: "t"}
	text, err := want.Format()
	require.NoError(t, err)
	if got, err := parse(text); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v from:\n%s", got, err, want, text)
	}
	for _, s := range []Settings{{}, {Endpoints: []string{"a"}}, {Endpoints: []string{"a:1"}, CA: "a\nb"}} {
		if text, err := s.Format(); err == nil {
			t.Errorf("%+v: want an error, got:\n%s", s, text)
		}
	}
}
