package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/lockapi"
)

// An entry counts as refused only if the error proves that it is in no log. After any other error
// its outcome is unknown.
var proposalResults = []struct {
	err     error
	refused bool
}{
	{nil, false},
	{raft.ErrLeadershipTransferInProgress, true},
	{raft.ErrEnqueueTimeout, true},
	{raft.ErrNotLeader, false},
	{fmt.Errorf("proposing: %w", raft.ErrNotLeader), false},
	{raft.ErrLeadershipLost, false},
	{raft.ErrRaftShutdown, false},
	{raft.ErrAbortedByRestore, false},
	{errors.New("write raft.db: input/output error"), false},
	{machine.ErrFailed, false},
}

func TestRaftErrors(t *testing.T) {
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(errors.New("tired"))
	assert.ErrorIs(t, forward.OutcomeUnknown(context.Cause(ctx)), lockapi.ErrUnknown)
	for _, tt := range proposalResults {
		if got := isRefused(tt.err); got != tt.refused {
			t.Errorf("%v: refused %t, want %t", tt.err, got, tt.refused)
		}
	}
}
