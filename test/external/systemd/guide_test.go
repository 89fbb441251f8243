//go:build unix

// Package systemd tests the files in packaging/systemd. With the build tag root, it runs them under a
// real systemd, with their own timeouts.
package systemd

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/systemd"
)

// guideUnits returns the units and drop-ins that the guide shows.
func guideUnits(t *testing.T) (units []string) {
	t.Helper()
	guide, err := os.ReadFile("../../../docs/guide/systemd.md")
	require.NoError(t, err)
	for _, block := range regexp.MustCompile("(?s)```ini\n(.*?)```").FindAllSubmatch(guide, -1) {
		units = append(units, string(block[1]))
	}
	return units
}

func TestGuideShowsTheShippedUnits(t *testing.T) {
	for _, file := range []systemd.File{systemd.Daemon, systemd.Job, systemd.Timer} {
		require.Contains(t, guideUnits(t), file.Text(t))
	}
}
