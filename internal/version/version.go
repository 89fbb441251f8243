// Package version reports which version of lockd a program contains.
package version

import (
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
)

// Release is the version that this source tree is, or will be once it is released. A test checks
// that the changelog, the clients, the chart and the adapters agree with it.
const Release = "0.3.0"

const module = "github.com/lockd-io/lockd"

// Current returns a semantic version, such as v0.1.0 for a build of that tag. Any other build is a
// prerelease, such as v0.1.0-dev, followed by its commit if the go command has recorded that.
var Current = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = new(debug.BuildInfo)
	}
	return of(info)
})

func of(info *debug.BuildInfo) string {
	const development = "v" + Release + "-dev"
	recorded := ""
	for _, m := range append(info.Deps, &info.Main) { // lockd is a dependency of an embedding program
		if m.Path == module && m.Replace == nil {
			recorded = m.Version
		}
	}
	// See https://go.dev/ref/mod#pseudo-versions.
	if pseudo := regexp.MustCompile(`\d{14}-([0-9a-f]{12}.*)`).FindStringSubmatch(recorded); pseudo != nil {
		return development + "." + pseudo[1]
	}
	if !strings.HasPrefix(recorded, "v") {
		return development
	}
	return recorded
}
