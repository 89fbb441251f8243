package peers

import (
	"io"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "peers", func(w io.Writer) {
		golden.Fields(w, "announcement", announcement{})
		golden.Fields(w, "welcome", welcome{})
		golden.Fields(w, "request", Request{})
		golden.Fields(w, "reply", Reply{})
	})
}
