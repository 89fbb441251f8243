package storage

import (
	"fmt"
	"io"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "storage", func(w io.Writer) {
		vote, err := encodeHardState(numberedHardState{hardState{term: 1, voteTerm: 2, candidate: "n1"}, 3},
			raftlog.Owner{4, 15: 5})
		require.NoError(t, err)
		fmt.Fprintf(w, "vote, in %d pairs of %d-byte slots: %x\n", pairs, slotSize, vote)
		fmt.Fprintf(w, "owner: %x\n", logOwner(member.Instance{Hi: 1, Lo: 2}))
		server := raft.Server{ID: member.Ref{ID: "n1", Instance: member.Instance{Hi: 1, Lo: 2}}.Server(), Address: "a:1"}
		label := snapshotLabel(1, 2, 3, raft.Configuration{Servers: []raft.Server{server}}, 4)
		fmt.Fprintf(w, "snapshot label: %q\n", label)
	})
}
