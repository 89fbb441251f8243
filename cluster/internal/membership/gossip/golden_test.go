package gossip

import (
	"fmt"
	"io"
	"testing"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "gossip", func(w io.Writer) {
		transport, accepted := pipeTransport(t)
		printNext := func(size int) {
			start := make([]byte, size)
			_, err := io.ReadFull(<-accepted, start)
			require.NoError(t, err)
			fmt.Fprintf(w, "%q\n", start)
		}
		_, err := transport.WriteToAddress([]byte("packet"), memberlist.Address{Name: "a:1"})
		require.NoError(t, err)
		printNext(9)
		go func() { _, _ = transport.DialAddressTimeout(memberlist.Address{Name: "a:1"}, 0) }()
		printNext(1)
	})
}
