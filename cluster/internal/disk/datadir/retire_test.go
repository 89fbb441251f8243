package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// A retired directory becomes a new instance, even if the first attempt is interrupted. Only an
// orphaned log is kept, and only a cluster that has not ended is remembered.
func TestStartOver(t *testing.T) {
	cluster := member.ClusterID{1}
	for name, why := range map[string]member.Retirement{
		"removed": {Ending: member.Ending{Cluster: cluster}},
		"ended":   {Ending: member.Ending{Cluster: cluster}, Ended: true},
		"lost":    {Ending: member.Ending{Cluster: cluster, Lost: true}, Ended: true, Orphaned: true, LastIndex: 7},
		"yielded": {Ending: member.Ending{Cluster: cluster}, Orphaned: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			i, err := Open(dir, "a")
			require.NoError(t, err)
			old := i.Record()
			old.Cluster, old.Retired = cluster, &why
			require.NoError(t, i.Save(old))
			require.NoError(t, os.MkdirAll(filepath.Join(dir, LogDir, "segment"), 0o700))
			crash := errors.New("crash")
			i.Step = func(string) error { return crash }
			require.ErrorIs(t, i.StartOver(), crash)
			require.NoError(t, i.Close())

			i, err = Open(dir, "a")
			require.NoError(t, err)
			defer i.Close()
			require.NoError(t, i.StartOver())
			now, err := ReadIdentity(dir)
			require.NoError(t, err)
			if now.Previous != why || now.Instance == old.Instance || now.InUse() || now.Seen.Cluster.Known() == why.Ended {
				t.Errorf("the new record is %+v", now)
			}
			_, err = os.Stat(filepath.Join(dir, LogDir))
			require.ErrorIs(t, err, os.ErrNotExist)
			_, err = os.Stat(filepath.Join(RetiredDir(dir, cluster), LogDir, "segment"))
			require.Equal(t, why.Orphaned, err == nil, "the wrong log was kept, or none")
		})
	}
}

// A cluster can be lost while it still waits for its predecessor's leases. Its members then all
// start over, so none could remind another.
//
//fault:start-over-forgets-the-wait
func TestStartOverKeepsTheWait(t *testing.T) {
	first := member.Ending{Cluster: member.ClusterID{1}, Quiet: time.Hour, Lost: true}
	second := member.Ending{Cluster: member.ClusterID{2}, Quiet: time.Second, Lost: true}
	for name, previous := range map[string]member.Retirement{
		"a newcomer":                      {},
		"a survivor of the first cluster": {Ending: first, Ended: true, Orphaned: true, LastIndex: 7},
	} {
		t.Run(name, func(t *testing.T) {
			i, err := Open(t.TempDir(), "a")
			require.NoError(t, err)
			defer i.Close()
			old := i.Record()
			old.Cluster, old.Awaited, old.Previous = second.Cluster, first, previous
			old.Retired = &member.Retirement{Ending: second, Ended: true, Orphaned: true, LastIndex: 3}
			require.NoError(t, i.Save(old))
			require.NoError(t, i.StartOver())
			now := i.Record()
			if now.Awaited.Quiet != first.Quiet {
				t.Errorf("it awaits %+v, want a wait of %v", now.Awaited, first.Quiet)
			}
			if now.Awaited.Cluster != second.Cluster && now.Previous.Cluster != second.Cluster {
				t.Errorf("it has forgotten that its cluster has ended: %+v", now)
			}
		})
	}
}

// The winner can admit the node before its autopilot has saved anything. After a crash, it would
// then tell the other replicas that the loser's leases had expired.
//
//fault:start-over-awaits-nothing
func TestStartOverBeginsTheWait(t *testing.T) {
	ended := member.Ending{Cluster: member.ClusterID{1}, Quiet: time.Minute}
	old := Record{Cluster: ended.Cluster, Retired: &member.Retirement{Ending: ended, Ended: true}}
	if got := old.StartedOver().Awaited; got != ended {
		t.Errorf("it awaits %+v, want %+v", got, ended)
	}
}

// A survivor has rejoined its cluster, which is lost after all before the survivor has caught up.
//
//fault:partial-log-replaces-the-kept-one
func TestStartOverKeepsTheBetterLog(t *testing.T) {
	dir, lost := t.TempDir(), member.Ending{Cluster: member.ClusterID{1}, Lost: true}
	i, err := Open(dir, "a")
	require.NoError(t, err)
	defer i.Close()
	for segment, last := range []api.Index{70, 3} {
		r := i.Record()
		r.Cluster, r.Previous.Ended = lost.Cluster, false
		r.Retired = &member.Retirement{Ending: lost, Ended: true, Orphaned: true, LastIndex: last}
		require.NoError(t, i.Save(r))
		require.NoError(t, os.MkdirAll(filepath.Join(dir, LogDir, strconv.Itoa(segment)), 0o700))
		require.NoError(t, i.StartOver())
	}
	require.Equal(t, member.Retirement{Ending: lost, Ended: true, Orphaned: true, LastIndex: 70}, i.Record().Previous)
	require.DirExists(t, filepath.Join(RetiredDir(dir, lost.Cluster), LogDir, "0"))
}
