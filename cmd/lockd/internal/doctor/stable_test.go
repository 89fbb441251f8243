package doctor

import (
	"io"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestStableJSON(t *testing.T) {
	golden.Names(t, "json-doctor", func(w io.Writer) {
		golden.Fields(w, "report", diagnosis{})
	})
}
