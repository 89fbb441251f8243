package transport

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "transport", func(w io.Writer) {
		fmt.Fprintf(w, "%s %c\n", nodeMagic, []Kind{KindRaft, KindForward, KindControl, KindFleet, KindProbe, KindGossip})
		id := Identity{Cluster: [16]byte{1, 15: 2}, Instance: api.Nonce{Hi: 3, Lo: 4}, ID: "n1"}
		for _, body := range [][]byte{
			appendHello(nil, &hello{identity: id, random: random{5, 31: 6}}),
			appendChallenge(nil, &challenge{random: random{7, 31: 8}}),
			appendAdmission(nil, &admission{code: admissionGranted, identity: id}),
			appendAdmission(nil, &admission{code: admissionRefused, identity: id, reason: "why"}),
			appendAdmission(nil, &admission{code: admissionWrongKey}),
		} {
			var b bytes.Buffer
			clear(body[:api.FormatSize])
			require.NoError(t, writeMessage(&b, "", body))
			fmt.Fprintf(w, "message: %x\n", b.Bytes())
		}
		for _, role := range []string{roleDialer, roleAcceptor} {
			fmt.Fprintf(w, "proof: %x\n", NewKey([]byte("0123456789abcdef")).prove(role, []byte("a"), []byte("bc")))
		}
		var b bytes.Buffer
		require.NoError(t, NewFrameWriter(&b).Write(1, []byte("payload")))
		fmt.Fprintf(w, "frame: %x\n", b.Bytes())
	})
}
