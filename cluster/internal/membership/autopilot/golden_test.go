package autopilot

import (
	"io"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "fleet", func(w io.Writer) {
		golden.Fields(w, "report", ReplicaReport{})
	})
}
