package gossip

import (
	"fmt"
	"io"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "gossip", func(w io.Writer) {
		fmt.Fprintf(w, "%q\n", nodeMeta{id: "n1", address: "a:1"}.encode()[api.FormatSize:])
	})
}
