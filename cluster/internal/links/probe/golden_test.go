package probe

import (
	"io"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "probe", func(w io.Writer) {
		golden.Fields(w, "message", message{})
	})
}
