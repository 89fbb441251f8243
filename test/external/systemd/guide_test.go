//go:build unix

// Package systemd tests the files in packaging/systemd. With the build tag root, it runs them
// under a real systemd, with their own timeouts.
//
//	go test -tags root -parallel 8 ./test/external/systemd
package systemd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/systemd"
)

// guideUnits returns the units and drop-ins that the guide shows.
func guideUnits(t *testing.T) []string {
	t.Helper()
	return markdown.Read(t, "../../../docs/guide/systemd.md").Samples("ini")
}

func TestGuideShowsTheShippedUnits(t *testing.T) {
	for _, file := range []systemd.File{systemd.Daemon, systemd.Job, systemd.Timer} {
		require.Contains(t, guideUnits(t), file.Text(t))
	}
}
