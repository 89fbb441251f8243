//go:build linux || darwin

package local

import (
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "local", func(w io.Writer) {
		magic, layout := controlMagic(), reflect.TypeFor[controlFile]()
		fmt.Fprintf(w, "%s: %q\n", controlPath(""), magic[:len(magic)-api.FormatSize])
		for i := range layout.NumField() {
			if f := layout.Field(i); f.Name != "_" {
				fmt.Fprintln(w, f.Name, f.Offset, f.Type.Size())
			}
		}
		c := &control{controlFile: new(controlFile), me: writerOf(1, 2) | leasedWriter}
		view := fsm.NewAt(api.LevelFirst).View()
		l, err := createLog(filepath.Join(t.TempDir(), "log"), 0, view, sessionOwners{3: c.me})
		require.NoError(t, err)
		defer l.close()
		require.NoError(t, c.append(l, []byte("entry")))
		require.NoError(t, c.flush(l))
		require.NoError(t, l.finish(4, 5))
		afterSnapshot := l.data[logHeader+l.long(16) : l.records+c.published.Load()]
		fmt.Fprintf(w, "%s: %x SNAPSHOT %x\n", logPath("", 26), l.data[:logHeader], afterSnapshot)
	})
}
