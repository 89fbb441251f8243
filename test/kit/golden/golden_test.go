package golden

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFileOnlyGrows(t *testing.T) {
	const before = "a\nc\n"
	for _, c := range []struct {
		got             string
		rewrite, passes bool
	}{
		{before, false, true},
		{"a\nb\nc\nd\n", false, false},
		{"a\nb\nc\nd\n", true, true},
		{"a\n", true, false},
		{"a\nb\n", true, false},
		{"c\na\n", true, false},
		{"", true, false},
	} {
		path := filepath.Join(t.TempDir(), "golden.txt")
		require.NoError(t, os.WriteFile(path, []byte(before), 0o644))
		verdict := grow(path, slices.Collect(strings.Lines(c.got)), c.rewrite, "")
		after, err := os.ReadFile(path)
		require.NoError(t, err)
		want := before
		if c.passes {
			want = c.got
		}
		if (verdict == nil) != c.passes || string(after) != want {
			t.Errorf("%+v: got the error %v and the file %q, want the file %q", c, verdict, after, want)
		}
	}
}
