package overlay

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestMarkerReplacesTextInTheFirstLine(t *testing.T) {
	const source = "package p\nfunc f() {\n\t//fault:late sent -> now\n\tif sent > 0 {\n\t\tg(sent)\n\t}\n}\n"
	root := t.TempDir()
	require.NoError(t, os.CopyFS(root, fstest.MapFS{"p.go": {Data: []byte(source)}}))
	faults, err := Faults(root)
	require.NoError(t, err)
	texts, err := faults["late"].Mutant.apply(root)
	require.NoError(t, err)
	require.Equal(t, strings.Replace(source, "if sent", "if now", 1), texts["p.go"])
}
