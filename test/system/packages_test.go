//go:build root

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
)

// Each package of the Python and JavaScript clients installs offline, can be imported, and has the
// release's version, the types and the license. At full size, a second build has the same bytes.
func TestClientPackages(t *testing.T) {
	t.Parallel()
	const version = "1.2.3-SNAPSHOT-4f2a"
	built := t.TempDir()
	kit.Run(t, "../../packaging/clients", built, version)
	const (
		// Debian's Python has the build backend that the sdist needs.
		pip = `/usr/bin/python3 -m pip install --isolated --no-index --no-build-isolation --no-cache-dir ` +
			`--no-compile --disable-pip-version-check --target . "$1" >&2`
		checkPython = `; ls lockd/py.typed lockd-*.dist-info/LICENSE >&2
			/usr/bin/python3 -S -c 'import importlib.metadata as m, lockd, lockd.asyncio
print(m.version("lockd"), lockd.__version__)'`
		wantPython = "1.2.3.dev0+snapshot.4f2a 1.2.3.dev0+snapshot.4f2a\n"
	)
	packages := []struct{ file, script, want string }{
		{"lockd-1.2.3.dev0+snapshot.4f2a-py3-none-any.whl", pip + checkPython, wantPython},
		{"lockd-1.2.3.dev0+snapshot.4f2a.tar.gz", pip + checkPython, wantPython},
		{"python3-lockd_1.2.3~SNAPSHOT.4f2a_all.deb",
			`dpkg-deb -x "$1" .; cd usr/lib/python3/dist-packages` + checkPython, wantPython},
		{"lockd-" + version + ".tgz", `echo {} >package.json
			npm install --offline --no-audit --no-update-notifier --cache cache "$1" >&2
			ls node_modules/lockd/LICENSE node_modules/lockd/types/index.d.ts >&2
			node -e 'import("lockd").then(({ version }) =>
				console.log(require("./node_modules/lockd/package.json").version, version))'`,
			version + " " + version + "\n"},
	}
	for _, c := range packages {
		cmd := exec.Command("sh", "-ec", c.script, "sh", filepath.Join(built, c.file))
		cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "PYTHONPATH=")
		p := start(t, cmd)
		if p.assertExit(t, 0) && p.Stdout.String() != c.want {
			t.Errorf("%s: got %q, want %q", c.file, p.Stdout.String(), c.want)
		}
	}
	if testing.Short() {
		return
	}
	again := t.TempDir()
	kit.Run(t, "../../packaging/clients", again, version)
	kit.Run(t, "diff", "-r", built, again)
}
