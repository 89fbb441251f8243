package version

import (
	"runtime/debug"
	"testing"
)

func TestOnlyATagIsARelease(t *testing.T) {
	const development = "v" + Release + "-dev"
	for recorded, want := range map[string]string{
		"v0.1.0":                             "v0.1.0",
		"v0.1.0-rc.1":                        "v0.1.0-rc.1",
		"(devel)":                            development,
		"v0.0.0-20261228175000-013bac0c1234": development + ".013bac0c1234",
		"v0.1.1-0.20261228175000-013bac0c1234+dirty": development + ".013bac0c1234+dirty",
	} {
		lockd := debug.Module{Path: module, Version: recorded}
		application := debug.Module{Path: "example.com/billing", Version: "v7.0.0"}
		for _, info := range []*debug.BuildInfo{{Main: lockd}, {Main: application, Deps: []*debug.Module{&lockd}}} {
			if got := of(info); got != want {
				t.Errorf("%s in %s: got %s, want %s", recorded, info.Main.Path, got, want)
			}
		}
	}
	replaced := &debug.Module{Path: module, Version: "v0.1.0", Replace: &debug.Module{Path: "../lockd"}}
	if got := of(&debug.BuildInfo{Deps: []*debug.Module{replaced}}); got != development {
		t.Errorf("a local clone reports %s", got)
	}
}
