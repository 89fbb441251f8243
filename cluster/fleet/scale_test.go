package fleet

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// With a DataDir, and without LeaveOnClose, no replica says that it is gone for good.
func TestFleetWithDataDirsScalesDownToThree(t *testing.T) {
	kit.Large(t)
	cases := map[int][][]int{5: {{0, 1}}} // positions in service.byRole
	if *allCases {
		cases = map[int][][]int{
			5: {{0, 1}, {1, 0}, {1, 2}, {0, 3}, {3, 0}, {1, 3}, {3, 4}},
			7: {{0, 1, 2, 3}, {5, 2, 1, 0}, {0, 1, 3, 4}, {1, 2, 3, 4}, {0, 1, 5, 6}, {0, 3, 4, 5}, {3, 4, 5, 6}},
		}
	}
	for size, choices := range cases {
		for _, positions := range choices {
			for _, together := range []bool{false, true} {
				bubble.Run(t, fmt.Sprint(positions, " of ", size, ",together=", together), func(t *testing.T) {
					testScalingDown(t, size, positions, together)
				})
			}
		}
	}
}

func testScalingDown(t *testing.T, size int, positions []int, together bool) {
	s := newService(t, true)
	s.grow(size)
	var gone []*testReplica
	ranked, hadLog := s.byRole(), make(map[*testReplica]bool)
	for _, i := range positions {
		gone = append(gone, ranked[i])
		hadLog[ranked[i]] = i < roles["spare"]
	}
	holder := without(s.all, gone...)[0]
	cluster, grant := holder.status().ClusterID, s.hold(holder, "x")
	require.NoError(t, grant.Store(s.context(), "kept"))
	requireIntact := func() {
		t.Helper()
		s.settle()
		require.NoError(t, grant.Err())
		for _, r := range s.all {
			require.Equal(t, cluster, r.status().ClusterID)
			stored, err := r.Client().Load(s.context(), "x")
			require.NoError(t, err)
			require.Equal(t, "kept", stored.Value)
		}
		s.requireTaken(without(s.all, holder)[0], "x")
	}

	if together {
		s.stop(gone...)
	} else {
		for _, r := range gone {
			s.stop(r)
		}
	}
	time.Sleep(aftermath)
	requireIntact()
	for _, r := range gone {
		requireKeptDirectory(t, r, hadLog[r])
	}

	for _, r := range gone {
		s.restart(r)
	}
	requireIntact()
	wantNone(t, s.log.String(), anyWarning)
}

// requireKeptDirectory checks that a closed replica has not left. Leaving retires the directory.
func requireKeptDirectory(t *testing.T, r *testReplica, hadLog bool) {
	t.Helper()
	record, err := datadir.ReadIdentity(r.config.DataDir)
	require.NoError(t, err)
	require.Nil(t, record.Retired, r.config.ID)
	if hadLog {
		require.True(t, record.Cluster.Known(), r.config.ID)
		segments, err := filepath.Glob(filepath.Join(r.config.DataDir, datadir.LogDir, "*"))
		require.NoError(t, err)
		require.NotEmpty(t, segments, r.config.ID)
	}
}

// The third voter might come back, so it keeps its vote, until another replica can take it.
func TestFleetWithDataDirsAtTwoReplicas(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, func(t *testing.T) {
		s := newService(t, true)
		s.grow(3)
		s.store(s.all[0])
		gone := s.byRole()[0]
		s.stop(gone)
		time.Sleep(time.Minute + aftermath)
		requireKeptDirectory(t, gone, true)
		s.token(s.all[0])
		status := s.all[0].status()
		require.Len(t, status.Nodes, 3)
		require.Zero(t, status.Fleet.Tolerates)
		require.Regexp(t, anyWarning+".*"+unreachable, s.log.String())

		s.grow(1)
		s.requireStored(s.all[2])
	})
}

func TestFleetWithDataDirsAtOneReplica(t *testing.T) {
	kit.Large(t)
	for name, repair := range map[string]func(s *service, gone []*testReplica){
		"restart": func(s *service, gone []*testReplica) { s.restart(gone[0]) },
		"recover": func(s *service, gone []*testReplica) {
			s.recover(s.all[0], admin.Recovery{Dead: gone[0].config.Listen + "," + gone[1].config.Listen})
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s := newService(t, true)
			s.grow(3)
			s.store(s.all[0])
			gone := s.byRole()[:2]
			s.stop(gone[0])
			s.stop(gone[1])
			time.Sleep(aftermath)
			require.ErrorContains(t, s.all[0].Health(), "restart its missing voters")
			require.Regexp(t, anyWarning+".*"+unavailable, s.log.String())

			repair(s, gone)
			s.token(s.all[0])
			s.requireStored(s.all[0])
		})
	}
}
