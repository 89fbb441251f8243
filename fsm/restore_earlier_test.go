package fsm

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/earlier"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// An earlierSample is a snapshot that an earlier build wrote during one of its own random histories
// or storybooks, and what that build's state had, in the lines of describeConverted. test/stored
// has the backups of real processes.
type earlierSample struct {
	name     string
	snapshot []byte
	lines    []string
}

func earlierSamples(t testing.TB) (all []earlierSample) {
	archive, err := zip.OpenReader("testdata/earlier.zip")
	require.NoError(t, err)
	defer archive.Close()
	names, err := fs.Glob(archive, "*/*.snap")
	require.NoError(t, err)
	builds := make(map[string]bool)
	for _, name := range names {
		snapshot, err := fs.ReadFile(archive, name)
		require.NoError(t, err)
		text, err := fs.ReadFile(archive, strings.TrimSuffix(name, ".snap")+".txt")
		require.NoError(t, err)
		all = append(all, earlierSample{name, snapshot, strings.Split(strings.TrimSpace(string(text)), "\n")})
		builds[path.Dir(name)] = true
	}
	require.Len(t, builds, 7)
	return all
}

// describeConverted lists what a recovery from a state keeps. Only builds that carried holds
// themselves have recorded the details of their holders.
func describeConverted(s *State, c *Conversion, withHolders bool) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	add("T %d", s.LastToken())
	for h := range s.carriedHolds {
		add("H %q %d %d %d %d %d", h.spec.Name, h.token, h.spec.Mode, h.spec.Permits, h.spec.Limit, h.span)
		if withHolders {
			add("X %d %q %q %d %v", h.kind, h.owner, h.identity, h.id, h.key)
		}
	}
	for _, h := range c.Uncarried {
		add("P %q %d", h.Name, h.Holder.Token)
	}
	for v := range s.stored.Ascend {
		add("V %q %q %d", v.name, v.value, v.token)
	}
	for j := range s.jobs.Ascend {
		add("J %q %q %q %d %d %d", j.Name, j.Lock, j.Schedule.Expression, j.Expect, j.FirstSlot, j.Done.At)
		for _, r := range j.Runs {
			add("R %q %d %d %q %q %d %d %d", j.Name, r.Token, r.Result, r.Output, r.Host, r.Slot.At, r.Started.Wall, r.MaxRun)
		}
	}
	s.space.Pairs(func(p *keyspace.Pair) bool {
		add("K %q %q", p.Key, p.Value)
		return true
	})
	return lines
}

// A converted state has what the earlier build's had, and makes a new cluster wait at least as long
// for the old clients. It survives being sent as a current backup.
//
//fault:earlier-backup-forgets-sessions
//fault:prefix-lock-becomes-plain
func TestRestoreEarlier(t *testing.T) {
	t.Parallel()
	for _, sample := range earlierSamples(t) {
		t.Run(sample.name, sample.check)
	}
}

func (sample earlierSample) check(t *testing.T) {
	converted, conversion, err := RestoreEarlier(bytes.NewReader(sample.snapshot))
	require.NoError(t, err)
	var sent bytes.Buffer
	_, err = converted.View().WriteBackup(&sent)
	require.NoError(t, err)
	s, err := Restore(&sent)
	require.NoError(t, err)
	require.Equal(t, api.LevelFirst, s.Level())

	withHolders := slices.ContainsFunc(sample.lines, func(line string) bool { return line[0] == 'X' })
	require.ElementsMatch(t, sample.lines[1:], describeConverted(s, conversion, withHolders))
	var lease api.Duration
	_, err = fmt.Sscanf(sample.lines[0], "L %d", &lease)
	require.NoError(t, err)
	if lease <= coveredSpanMax { // the oldest builds also waited for long holds, which are now carried
		require.GreaterOrEqual(t, s.LongestLease(), lease)
	}
}

func TestDamagedEarlierSnapshotIsCorrupt(t *testing.T) {
	t.Parallel()
	seen := make(map[string]bool)
	for _, sample := range earlierSamples(t) {
		if seen[path.Dir(sample.name)] {
			continue
		}
		seen[path.Dir(sample.name)] = true
		for i := len(snapshotMagic) + api.FormatSize; i < len(sample.snapshot); i += 7 {
			_, _, err := RestoreEarlier(bytes.NewReader(sample.snapshot[:i]))
			require.ErrorIs(t, err, api.ErrCorrupt, "%s, cut after %d bytes", sample.name, i)
			flipped := slices.Clone(sample.snapshot)
			flipped[i] ^= 1
			_, _, err = RestoreEarlier(bytes.NewReader(flipped))
			require.ErrorIs(t, err, api.ErrCorrupt, "%s, with byte %d changed", sample.name, i)
		}
	}
}

// Format 12 kept four times as much history. The jobs that were used last stay.
func TestEarlierHistoryIsEvictedInOrder(t *testing.T) {
	t.Parallel()
	c := &earlier.Contents{LastToken: tokenStart}
	const count = 3 * jobs.BytesMax / api.RunOutputSizeMax
	output := strings.Repeat("x", api.RunOutputSizeMax)
	for i := range count {
		j := jobs.New(fmt.Sprintf("job-%05d", count-i), "")
		j.Runs = []*jobs.Run{{Run: api.Run{RunEnd: api.RunEnd{Result: api.RunStopped, Output: output}}}}
		c.Jobs = append(c.Jobs, j)
	}
	s := NewAt(api.LevelFirst)
	require.NoError(t, s.loadEarlier(c))
	require.Less(t, s.jobs.Len(), count)
	for _, j := range c.Jobs[count-s.jobs.Len():] {
		require.True(t, s.jobs.Has(j), j.Name)
	}
}

// Whatever has a valid checksum either converts to a state that can be sent, or is refused.
func FuzzRestoreEarlier(f *testing.F) {
	for i, sample := range earlierSamples(f) {
		if i%5 == 0 {
			f.Add(sample.snapshot[:len(sample.snapshot)-4])
		}
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		snapshot := binary.LittleEndian.AppendUint32(slices.Clip(content), crc32.Checksum(content, codec.Castagnoli))
		if s, _, err := RestoreEarlier(bytes.NewReader(snapshot)); err == nil {
			_, err = s.View().WriteBackup(new(bytes.Buffer))
			require.NoError(t, err)
		}
	})
}
