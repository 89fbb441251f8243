package transport

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit"
)

// Both nodes learn why they cannot connect, whichever of them rejects the other.
func TestAnotherFleetIsExplained(t *testing.T) {
	a, b := []byte(strings.Repeat("a", 32)), []byte(strings.Repeat("b", 32))
	for name, dialer := range map[string]certs.Fleet{
		"another key":              {Key: b},
		"another name":             {Key: a, Name: "staging"},
		"ahead in the key's steps": {Key: b, OtherKeys: [][]byte{a}},
	} {
		t.Run(name, func(t *testing.T) {
			own, err := certs.Fleet{Key: a}.Node("n1")
			require.NoError(t, err)
			other, err := dialer.Node("n2")
			require.NoError(t, err)
			var log kit.LogBuffer
			p := openPort(t, Options{Credentials: own, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			_, err = Dial(t.Context(), TCP{}, p.Addr().String(), KindControl, Identity{ID: "n2"}, Key{}, other, nil)
			require.ErrorIs(t, err, certs.ErrFleetKey)
			kit.WaitFor(t, "the acceptor logs the reason", func() bool {
				return strings.Contains(log.String(), "the fleet's key or name differs")
			})
		})
	}
}
