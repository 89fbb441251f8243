package probe

import (
	"io"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "probe", func(w io.Writer) {
		golden.Fields(w, "message", message{})
	})
}
