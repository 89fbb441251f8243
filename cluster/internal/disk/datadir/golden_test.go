package datadir

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestGoldenFormat(t *testing.T) {
	golden.Check(t, "datadir", func(w io.Writer) {
		fmt.Fprintln(w, IdentityFile, LockFile, StoreFile, VoteFile, LogDir, SnapshotDir)
		identity, err := encodeIdentity(Record{
			Version: 1, Ref: member.Ref{ID: "n1", Instance: member.Instance{Hi: 2, Lo: 3}},
			Cluster: member.ClusterID{4, 15: 5},
		})
		require.NoError(t, err)
		fmt.Fprintf(w, "%s", identity)
		golden.Fields(w, "identity", Record{})
	})
}
