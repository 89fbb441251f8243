package golden

import (
	"io"
	"testing"
)

// Layout is like Check, for what releases share in Redis or etcd. No feature level protects that.
func Layout(t *testing.T, name string, print func(w io.Writer)) {
	t.Helper()
	const advice = "Earlier releases share this store. Extend its layout only as docs/internals/stores.md allows."
	got := linesOf(print)
	if !t.Failed() {
		compare(t, formatsDir+name+".txt", got, advice)
	}
}
