package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The leader decodes other nodes' nonces, so all builds must agree on the layout.
func TestAttachNonceNamesItsIncarnation(t *testing.T) {
	want := incarnation{node: hashNodeID("123456789"), boot: 0x1234} // the CRC-32 is cbf43926
	require.Equal(t, want, incarnationOf(0xcbf439_1234_ffffff))
	require.Equal(t, want, incarnationOf(want.attachNonce().Lo))
}
