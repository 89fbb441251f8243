package raftlog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "segment", func(w io.Writer) {
		header := encodeHeader(Owner{1, 15: 2}, 3, 4, 5)
		fmt.Fprintf(w, "%s: %q %x\n", segmentName(26), header[:8], header[12+api.FormatSize:])
		fmt.Fprintln(w, "checksum covers the rest:",
			binary.LittleEndian.Uint32(header[8:]) == crc32.Checksum(header[12:], castagnoli))
		fmt.Fprintf(w, "seed: %x\n", checksumSeed(bytes.Repeat([]byte{1}, segmentHeader)))
		h := entryHead(&raft.Log{
			Index: 1, Term: 2, Type: raft.LogBarrier, Extensions: []byte("ext"), AppendedAt: time.Unix(3, 4),
		}, 5)
		h.flags = flagLast
		fmt.Fprintf(w, "entry: %x\n", appendRecord(nil, 6, 64, h, []byte("data"), []byte("ext")))
		fmt.Fprintf(w, "seal: %x\n", appendRecord(nil, 6, 128, recordHead{kind: kindSeal, flags: flagReset}))
	})
}
