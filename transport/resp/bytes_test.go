package resp

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

func TestLargeCommandsAreCharged(t *testing.T) {
	s, address := serveBackend(t, mem.New(), options{})
	table, c := s.service.Usage, dial(t, address)
	script := "return 1" + strings.Repeat(" ", 2*unreadStep)
	head := fmt.Sprintf("*3\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n", len(script), script)
	expect := func(command, want string) {
		t.Helper()
		_, err := io.WriteString(c.Conn, command+"\r\n")
		require.NoError(t, err)
		if got := c.readReply(); !strings.Contains(got, want) {
			t.Fatalf("%.20q: got %.200s, want %s", command, got, want)
		}
	}
	large := head + "$1\r\n0"
	expect(large, "1")

	unfinished := dial(t, address)
	_, err := io.WriteString(unfinished.Conn, head)
	require.NoError(t, err)
	kit.WaitFor(t, "a charge", func() bool { return table.Total(usage.RequestBytes) > 0 })
	require.NoError(t, unfinished.Conn.Close())
	kit.WaitFor(t, "its end", func() bool { return table.Total(usage.RequestBytes) == 0 })

	table.Of("others").Add(usage.RequestBytes, usage.RequestBytesMax)
	expect(large, "TRYAGAIN")
	expect("SET a b NX PX 60000", "OK")
	expect("MULTI", "OK")
	expect(large, "TRYAGAIN")
	expect("EXEC", "EXECABORT")
}
