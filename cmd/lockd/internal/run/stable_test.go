package run

import (
	"io"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestStableJSON(t *testing.T) {
	golden.Names(t, "json-run", func(w io.Writer) {
		golden.Fields(w, "LOCKD_GRANTS", heldName{})
	})
}
