//go:build jepsen

package jepsen_test

import (
	"testing"

	"github.com/lockd-io/lockd/jepsen/frozen"
	"github.com/lockd-io/lockd/jepsen/rig"
)

// A setting is a cluster that is not as usual, with faults that no other has. Its clients have the workload "mixed", unless it has its own.
type setting struct {
	name    string // selects it, like that of a workload
	prepare func(t *testing.T, r *rig.Rig, dir string) error
}

var settings = []setting{
	{"certificates", func(_ *testing.T, r *rig.Rig, _ string) error { return r.Encrypt() }},
	{"versions", func(t *testing.T, r *rig.Rig, _ string) error {
		r.FoundWith(frozen.Build(t))
		return nil
	}},
	{together, prepareTogether},
}

// settingOf returns the setting with this name, or nil if it is that of a workload.
func settingOf(name string) *setting {
	for i := range settings {
		if settings[i].name == name {
			return &settings[i]
		}
	}
	return nil
}
