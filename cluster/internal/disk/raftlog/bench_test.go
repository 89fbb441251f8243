package raftlog

import (
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// Appends small entries one at a time, on the disk that holds TMPDIR.
func BenchmarkAppend(b *testing.B) {
	dir := filepath.Join(b.TempDir(), "log")
	require.NoError(b, Create(dir, testMark))
	l, err := Open(dir, testMark)
	require.NoError(b, err)
	defer l.Close()
	data := make([]byte, 256)
	b.ReportAllocs()
	var index uint64
	for b.Loop() {
		index++
		if err := l.StoreLog(&raft.Log{Index: index, Term: 1, Data: data}); err != nil {
			b.Fatal(err)
		}
	}
}
