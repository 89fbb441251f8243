package alert

import (
	"io"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestStableJSON(t *testing.T) {
	golden.Names(t, "json-alert", func(w io.Writer) { golden.Fields(w, "lockd alert", report{}) })
}
