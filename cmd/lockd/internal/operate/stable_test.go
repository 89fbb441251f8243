package operate

import (
	"io"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

// The other commands print documents of the HTTP API.
func TestStableJSON(t *testing.T) {
	golden.Names(t, "json-operate", func(w io.Writer) {
		golden.Fields(w, "member", member{})
		golden.FieldsExcept(w, "backup", contents{}, "holds.prefix")
		golden.FieldsExcept(w, "restore", restoreReport{}, "holds.prefix")
	})
}
