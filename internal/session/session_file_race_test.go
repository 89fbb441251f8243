package session

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// Several processes start concurrently with the same file: one gets it, and the rest fail. None
// overwrites another's file, or they would use each other's sessions.
func TestConcurrentSessionFileWriters(t *testing.T) {
	for range 20 {
		path := filepath.Join(t.TempDir(), "session")
		const processes = 8
		written := make([]error, processes)
		begin := make(chan struct{})
		var all sync.WaitGroup
		for i := range processes {
			all.Go(func() {
				<-begin
				written[i] = record{session: api.SessionID(i + 1)}.write(path, record{})
			})
		}
		close(begin)
		all.Wait()
		there, err := readRecord(path)
		require.NoError(t, err)
		for i, err := range written {
			if mine := there.session == api.SessionID(i+1); mine != (err == nil) {
				t.Errorf("process %d wrote with %v; the file is of %d", i+1, err, there.session)
			}
		}
	}
}
