package access

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestStableAuditLog(t *testing.T) {
	golden.Names(t, "json-audit", func(w io.Writer) { golden.Fields(w, "line", auditLine{}) })
}

func TestStablePolicy(t *testing.T) {
	golden.Names(t, "policy", func(w io.Writer) {
		var keys strings.Builder
		golden.Fields(&keys, "policy", policyFile{})
		fmt.Fprint(w, strings.ToLower(keys.String())) // as package yaml names them
		for _, name := range rightNames {
			if parseRight(name) != 0 {
				fmt.Fprintln(w, "right", name)
			}
		}
		fmt.Fprintln(w, "right", noScript)
	})
}
