package clientconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

// write creates a file and its directory, and returns its name.
func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestPrecedence(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	cluster := fmt.Sprintf(
		`{"endpoints": ["a:1", "b:1"], "ca": "ca.pem", "cert": "my/cert.pem", "key": %q, "auth-token-file": "token"}`,
		in("key.pem"))
	restricted := `{"endpoints": ["a:1", "b:1"], "endpoints-only": true}`
	file, given := []string{"a:1", "b:1"}, []string{"c:1"}
	for _, c := range []struct {
		what, text  string
		given, want Settings
	}{
		{"an empty file", "", Settings{}, Settings{Endpoints: []string{EndpointDefault}}},
		{"only the file", cluster, Settings{},
			Settings{file, "", nil, in("ca.pem"), in("my/cert.pem"), in("key.pem"), in("token"), Fleet{}}},
		{"one node, with the file's credentials", cluster, Settings{Endpoints: given},
			Settings{given, "", nil, in("ca.pem"), in("my/cert.pem"), in("key.pem"), in("token"), Fleet{}}},
		{"another certificate, without the file's auth token", cluster, Settings{Cert: "c", Key: "k"},
			Settings{Endpoints: file, CA: in("ca.pem"), Cert: "c", Key: "k"}},
		{"another auth token, without the file's certificate", cluster, Settings{AuthTokenFile: "t", CA: "ca"},
			Settings{Endpoints: file, CA: "ca", AuthTokenFile: "t"}},
		{"another backend gets no credentials", cluster, Settings{Backend: "lockd://c:1"}, Settings{Backend: "lockd://c:1"}},
		{"only the CA is missing", cluster, Settings{Endpoints: given, Cert: "c"},
			Settings{Endpoints: given, CA: in("ca.pem"), Cert: "c"}},
		{"only the endpoints are missing", cluster, Settings{CA: "ca", Key: "k"},
			Settings{Endpoints: file, CA: "ca", Key: "k"}},
		{"only the identity is missing", cluster, Settings{Endpoints: given, CA: "ca"},
			Settings{given, "", nil, "ca", in("my/cert.pem"), in("key.pem"), in("token"), Fleet{}}},
		{"the file restricts its endpoints", restricted, Settings{}, Settings{Endpoints: file, EndpointsOnly: new(true)}},
		{"unless that is turned off", restricted, Settings{EndpointsOnly: new(false)},
			Settings{Endpoints: file, EndpointsOnly: new(false)}},
		{"but no others", restricted, Settings{Endpoints: given}, Settings{Endpoints: given}},
		{"the file's backend", `{"backend": "local:///a"}`, Settings{}, Settings{Backend: "local:///a"}},
		{"endpoints replace it", `{"backend": "local:///a"}`, Settings{Endpoints: given}, Settings{Endpoints: given}},
		{"the file is not needed", "invalid", Settings{Endpoints: given, CA: "ca", AuthTokenFile: "t"},
			Settings{Endpoints: given, CA: "ca", AuthTokenFile: "t"}},
	} {
		got, err := Resolve(c.given, write(t, dir, FileName, c.text))
		if err != nil || !reflect.DeepEqual(got.Settings, c.want) {
			t.Errorf("%s: %+v, %v; want %+v", c.what, got.Settings, err, c.want)
		}
	}
	if _, err := Resolve(Settings{Endpoints: given, Backend: "local:///a"}, ""); err == nil {
		t.Error("two services were accepted")
	}
}

func TestLocations(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	t.Setenv("XDG_CONFIG_HOME", "")
	t.Setenv("LOCKD_CONFIG", "")
	want := func(path, endpoint string) {
		t.Helper()
		if c, err := Resolve(Settings{}, path); err != nil || c.Endpoints[0] != endpoint {
			t.Errorf("%+v, %v; want %s", c, err, endpoint)
		}
	}
	write(t, dir, ".config/lockd/client.json", `{"endpoints": ["home:1"]}`)
	want("", "home:1")
	write(t, dir, "xdg/lockd/client.json", `{"endpoints": ["xdg:1"]}`)
	t.Setenv("XDG_CONFIG_HOME", filepath.Join(dir, "xdg"))
	want("", "xdg:1")
	t.Setenv("LOCKD_CONFIG", write(t, dir, "variable.json", `{"endpoints": ["variable:1"]}`))
	want("", "variable:1")
	want(filepath.Dir(write(t, dir, "flag/client.json", `{"endpoints": ["flag:1"]}`)), "flag:1")

	node := write(t, dir, "lockd.yaml", "data-dir: /data/node\nlisten: 0.0.0.0:7600\n")
	t.Setenv("LOCKD_CONFIG", node) // as in the container image
	want("", "xdg:1")
	_, err := Resolve(Settings{}, node)
	require.ErrorIs(t, err, errNodeFile)

	t.Setenv("LOCKD_CONFIG", filepath.Join(dir, "missing.json")) // must not select another cluster
	_, err = Resolve(Settings{}, "")
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestEveryVariableReachesItsField(t *testing.T) {
	for _, name := range []string{"BACKEND", "CA", "CERT", "KEY", "AUTH_TOKEN_FILE"} {
		t.Setenv("LOCKD_"+name, name)
	}
	t.Setenv("LOCKD_ENDPOINTS", "a:1,b:1")
	t.Setenv("LOCKD_ENDPOINTS_ONLY", "1")
	want := Settings{[]string{"a:1", "b:1"}, "BACKEND", new(true), "CA", "CERT", "KEY", "AUTH_TOKEN_FILE", Fleet{}}
	if got, err := FromEnvironment(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v; want %+v", got, want)
	}
	t.Setenv("LOCKD_ENDPOINTS_ONLY", "yes")
	_, err := FromEnvironment()
	require.ErrorContains(t, err, "LOCKD_ENDPOINTS_ONLY")
}

func TestURLAddsAuthTokenFile(t *testing.T) {
	for given, added := range map[string]string{
		"lockd://a:1": "?auth-token-file=a%26b", "lockd://a:1?ca=c": "&auth-token-file=a%26b",
		"lockd://a:1?auth-token-file=own": "", "local:///a": "",
	} {
		if got := (&Settings{Backend: given, AuthTokenFile: "a&b"}).URL(); got != given+added {
			t.Errorf("%s became %s", given, got)
		}
	}
}

func TestErrorsNameTheSource(t *testing.T) {
	for text, want := range map[string]string{"": `run "lockd dev"`, `{"endpoints": ["a:1"]}`: FileName} {
		path := write(t, t.TempDir(), FileName, text)
		c, err := Resolve(Settings{}, path)
		require.NoError(t, c.Blame(err))
		require.Contains(t, c.Source(), want)
		err = c.Blame(os.ErrInvalid)
		require.ErrorIs(t, err, os.ErrInvalid)
		require.ErrorContains(t, err, path, err.Error())
	}
}

// They must stay valid if the program changes its directory.
func TestFileNamesBecomeAbsolute(t *testing.T) {
	t.Chdir(filepath.Dir(write(t, t.TempDir(), FileName, `{"key": "key.pem"}`)))
	if c, err := Resolve(Settings{}, "."); err != nil || !filepath.IsAbs(c.Key) || !filepath.IsAbs(c.File) {
		t.Errorf("got %+v, %v; want absolute paths", c, err)
	}
}
