package cli

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/urlquery"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	_ "github.com/lockd-io/lockd/lockapi/etcd"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A typedCase is a row of the table that the Python and JavaScript clients run too. None connects.
type typedCase struct {
	// In a value, DIR is a directory. The value FILE names a file with the content File, in UTF-16
	// if that is set, or with Size bytes.
	Variables map[string]string
	File      string
	UTF16     bool
	Size      int64

	typedResult
	Error  string // a regular expression; the error must not contain SECRET
	Bridge bool   // the other clients pass the URL on unchanged, and get that error from Go
}

type typedResult struct {
	Endpoints     []string
	EndpointsOnly bool   `json:"endpoints-only"`
	AuthToken     string `json:"auth-token"`
}

func TestTypedSettings(t *testing.T) {
	var cases []typedCase
	text, err := os.ReadFile("../../../clients/testdata/typed.json")
	require.NoError(t, errors.Join(err, json.Unmarshal(text, &cases)))
	require.NotEmpty(t, cases)
	for i, c := range cases {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			c.arrange(t)
			for name, read := range map[string]func(*testing.T) (typedResult, error){
				"the command": readAsCommand, "the library": readAsLibrary,
			} {
				got, err := read(t)
				if c.Error == "" {
					assert.NoError(t, err, "%s: %q", name, c.Variables)
					assert.Equal(t, c.typedResult, got, "%s: %q", name, c.Variables)
				} else if assert.Error(t, err, "%s: %q", name, c.Variables) {
					assert.Regexp(t, c.Error, err.Error(), "%s: %q", name, c.Variables)
					assert.NotContains(t, err.Error(), "SECRET", name)
				}
			}
		})
	}
	t.Logf("%d typed settings", len(cases))
}

func (c *typedCase) arrange(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "LOCKD_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("LOCKD_CONFIG", os.DevNull)
	dir, content := t.TempDir(), []byte(c.File)
	if c.UTF16 {
		content, _ = binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(c.File))) // the type is valid
	}
	file := filepath.Join(dir, "file")
	require.NoError(t, os.WriteFile(file, content, 0o600))
	require.NoError(t, os.Truncate(file, cmp.Or(c.Size, int64(len(content)))))
	for name, value := range c.Variables {
		t.Setenv(name, strings.NewReplacer("FILE", file, "DIR", dir).Replace(value))
	}
}

func readAsCommand(t *testing.T) (typedResult, error) {
	var s Service
	command := &cobra.Command{Use: "test"}
	s.AddFlags(command)
	if err := Configure(Program(command).Flags()); err != nil {
		return typedResult{}, err
	}
	return readService(t, s.backend, s.endpoints, s.options())
}

func readAsLibrary(t *testing.T) (typedResult, error) {
	given, err := clientconfig.FromEnvironment()
	if err != nil {
		return typedResult{}, err
	}
	c, err := clientconfig.Resolve(given, "")
	if err != nil {
		return typedResult{}, err
	}
	return readService(t, c.Backend, c.Endpoints, remote.Options{
		TLS: certs.Files{CA: c.CA, Cert: c.Cert, Key: c.Key}, AuthTokenFile: c.AuthTokenFile,
		EndpointsOnly: c.IsEndpointsOnly(),
	})
}

// readService validates a service as opening it would. Only a cluster's backend dials by itself.
func readService(t *testing.T, url string, endpoints []string, o remote.Options) (typedResult, error) {
	if u, err := urlquery.Parse(url); err == nil && u.Scheme == remote.Scheme {
		if endpoints, o, err = remote.ParseURL(u); err != nil {
			return typedResult{}, err
		}
	} else if url != "" {
		b, err := backend.Open(t.Context(), url)
		if err == nil {
			err = b.Close()
		}
		return typedResult{}, err
	}
	if err := remote.Check(endpoints, o); err != nil {
		return typedResult{}, err
	}
	authToken, err := dial.ReadAuthToken(o.AuthTokenFile)
	return typedResult{endpoints, o.EndpointsOnly, authToken}, err
}

func TestTypedFlags(t *testing.T) {
	cases := []struct{ flag, text, want, problem string }{
		{"number", "10", "10", ""}, {"number", " 10\r", "10", ""}, {"number", "0", "0", ""},
		{"number", "-10", "-10", ""}, {"number", "0x10", "16", ""}, {"size", "10 ", "10", ""},
		{"number", "010", "", "--number 010: a leading zero"}, {"number", "-010", "", "a leading zero"},
		{"number", " 08", "", "a leading zero"}, {"size", "0_10", "", "a leading zero"},
		{"number", "1,000", "", "must be an integer"}, {"number", " ", "", "must be an integer"},
		{"time", "1d", "24h0m0s", ""}, {"time", " 1d12h ", "36h0m0s", ""}, {"time", "1.5s", "1.5s", ""},
		{"time", "1ns", "1ns", ""}, {"days", "2d\r", "2d", ""},
		{"time", "30", "", "--time 30: must be a duration, such as 30s"}, {"time", "30 s", "", "must be a duration"},
		{"days", "soon", "", "--days soon: must be a duration, such as 30s"},
		{"switch", "true ", "true", ""}, {"switch", "yes", "", "must be true or false"},
		{"list", " a, b ,\nc\n", "[a,b,c]", ""}, {"list", "a\nb", "", "--list: must be a comma-separated list"},
		{"names", "a b,c", "[a b,c]", ""}, {"names", "a, b", "", "white space"}, {"names", "a ", "", "white space"},
		{"text", " 010, a ", " 010, a ", ""},
	}
	for _, c := range cases {
		var flags pflag.FlagSet
		flags.Int("number", 0, "")
		flags.Uint32("size", 0, "")
		flags.Duration("time", 0, "")
		flags.Var(new(Duration), "days", "")
		flags.Bool("switch", false, "")
		flags.StringSlice("list", nil, "")
		flags.StringSlice("names", nil, "")
		flags.Lookup("names").Annotations = map[string][]string{ListsNames: {}}
		flags.String("text", "", "")
		ReadAsTyped(&flags)
		err := FlagError(nil, flags.Set(c.flag, c.text))
		if c.problem != "" {
			assert.ErrorContains(t, err, c.problem, "%q", c.text)
		} else if assert.NoError(t, err, "%q", c.text) {
			assert.Equal(t, c.want, flags.Lookup(c.flag).Value.String())
		}
	}
	t.Logf("%d typed flags", len(cases))
}

func TestReadAsTypedKeepsTheHelp(t *testing.T) {
	var flags pflag.FlagSet
	flags.Int("number", 0, "")
	flags.Duration("none", 0, "")
	flags.Duration("some", time.Second, "")
	flags.Bool("switch", false, "")
	flags.StringSlice("empty", nil, "")
	flags.StringSlice("list", []string{"a"}, "")
	before := flags.FlagUsages()
	ReadAsTyped(&flags)
	require.Equal(t, before, flags.FlagUsages())
}
