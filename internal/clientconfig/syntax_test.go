package clientconfig

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// sharedFiles returns the test files that the Python and JavaScript parsers must pass too.
func sharedFiles(t testing.TB) []string {
	files, err := filepath.Glob("../../clients/testdata/config/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatal("no test files:", err)
	}
	return files
}

// An outcome is the content of a test file's JSON file.
type outcome struct {
	Endpoints              []string
	Backend, CA, Cert, Key string
	TokenFile              string `json:"token-file"`
	Error                  *int
	Node                   bool
}

func TestSharedFiles(t *testing.T) {
	position := regexp.MustCompile(`^client\.yaml(?::(\d+))?: `)
	for _, file := range sharedFiles(t) {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		expected, err := os.ReadFile(strings.TrimSuffix(file, "yaml") + "json")
		require.NoError(t, err)
		var want outcome
		require.NoError(t, json.Unmarshal(expected, &want))

		s, err := parse(FileName, text)
		got := outcome{s.Endpoints, s.Backend, s.CA, s.Cert, s.Key, s.TokenFile, nil, errors.Is(err, errNodeFile)}
		if err != nil && !got.Node {
			number, _ := strconv.Atoi(position.FindStringSubmatch(err.Error())[1]) // 0 without a line
			got.Error = &number
			require.True(t, !strings.Contains(err.Error(), "SECRET"), err.Error())
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v; want %s", filepath.Base(file), s, err, expected)
		}
	}
}

// A valid file means the same to a YAML parser.
func FuzzSubsetOfYAML(f *testing.F) {
	for _, file := range sharedFiles(f) {
		text, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := parse(FileName, text)
		if err != nil || strings.ContainsAny(string(text), "\ufffe\uffff") { // not printable, says YAML
			return
		}
		var document struct {
			Endpoints              yaml.Node
			Backend, CA, Cert, Key string
			TokenFile              string `yaml:"token-file"`
		}
		require.NoError(t, yaml.Unmarshal(text, &document))
		want := Settings{nil, document.Backend, document.CA, document.Cert, document.Key, document.TokenFile, Fleet{}}
		for _, item := range append(document.Endpoints.Content, &document.Endpoints) {
			want.Endpoints = append(want.Endpoints, strings.Fields(strings.ReplaceAll(item.Value, ",", " "))...)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%+v; YAML has %+v", got, want)
		}
	})
}

func TestFormat(t *testing.T) {
	for _, name := range []string{"a", "a: b", "#c", "null", "it's #1", `C:\it's "a"`, " a ", "'a'", "é"} {
		want := Settings{Endpoints: []string{"[::1]:7600", "a:1"}, CA: name, Cert: "c", Key: "k", TokenFile: "t"}
		text, err := want.Format()
		require.NoError(t, err)
		if got, err := parse(FileName, text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, %v:\n%s", got, err, text)
		}
	}
	for _, s := range []Settings{
		{}, {Endpoints: []string{"a"}}, {Endpoints: []string{"a:1', 'b:1"}},
		{Endpoints: []string{"a:1"}, CA: "a\ncert: b"}, {Endpoints: []string{"a:1"}, CA: `'a' #"b"`},
	} {
		if text, err := s.Format(); err == nil {
			t.Errorf("%+v was accepted:\n%s", s, text)
		}
	}
}
