//go:build root

package suite_test

import (
	"testing"

	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/slew"
)

// A setting is a special cluster configuration with its own faults. Its clients run the "mixed"
// workload unless the setting defines one.
type setting struct {
	name    string // selected like a workload
	prepare func(t *testing.T, r *testbed.Rig, dir string) error
}

var settings = []setting{
	{"certificates", func(_ *testing.T, r *testbed.Rig, _ string) error { return r.Encrypt() }},
	{"versions", func(t *testing.T, r *testbed.Rig, _ string) error {
		r.SwitchBetween(servers.PreviousRelease(t), servers.NextLevel(t))
		return nil
	}},
	{together, prepareTogether},
	{loss, func(*testing.T, *testbed.Rig, string) error { return nil }},
	{dnsName, prepareHosts},
	{background, func(*testing.T, *testbed.Rig, string) error { return nil }},
	{slewDaemon, prepareSlewed(slew.Fast, slew.Slow)},
	{slewOscillator, prepareSlewed(slew.FastOscillator)},
	{outage, func(*testing.T, *testbed.Rig, string) error { return nil }},
}

// settingOf returns the setting with this name, or nil if the name is a plain workload.
func settingOf(name string) *setting {
	for i := range settings {
		if settings[i].name == name {
			return &settings[i]
		}
	}
	return nil
}
