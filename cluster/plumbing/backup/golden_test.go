package backup

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "backup", func(w io.Writer) {
		var file, snapshot bytes.Buffer
		view := fsm.New().View()
		require.NoError(t, Write(&file, Origin{ClusterID: "c", Node: "n1", SavedAt: time.Unix(1, 2).UTC()}, view))
		_, err := view.WriteBackup(&snapshot)
		require.NoError(t, err)
		text := strings.Replace(file.String(), snapshot.String(), "SNAPSHOT", 1)
		fmt.Fprintln(w, strings.Replace(text, fmt.Sprint(uint32(api.FormatVersion)), "VERSION", 1))
	})
}
