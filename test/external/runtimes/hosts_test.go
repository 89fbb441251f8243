//go:build external && linux

package runtimes

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/servers"
)

var clients = flag.String("clients", "../../../clients", "the directory with the packages to test")

func TestHosts(t *testing.T) {
	requireInstalled(t, readPins(t))
	endpoints := "LOCKD_ENDPOINTS=" + servers.StartLockd(t, 3).Nodes.Endpoints()
	runAll := func(hosts []host, install func(*trial)) {
		for _, h := range hosts {
			for _, r := range h.rows {
				t.Run(h.name+"/"+r.name, func(t *testing.T) {
					t.Parallel()
					trial := newTrial(t, r, endpoints)
					install(trial)
					trial.run()
				})
			}
		}
	}
	runAll(pythonHosts(), installPython)
	runAll(javascriptHosts(), javascriptInstaller(t))
}

// cached returns a path in the directory that .ci/deps runtimes fills.
func cached(t *testing.T, path ...string) string {
	t.Helper()
	dir, err := installed.Cached("hosts", filepath.Join(path...))
	require.NoError(t, err)
	return dir
}

// requireInstalled makes sure that the rows run the versions that the tables name.
func requireInstalled(t *testing.T, all pins) {
	for environment, versions := range all {
		version := condaVersion(cached(t, environment))
		switch environment {
		case debian:
			version = installed.DebianVersion
		case npm:
			version = installed.NPMVersion(cached(t, npm, "node_modules"))
		}
		for name, want := range versions {
			if got, err := version(name); got != want {
				t.Fatalf("%s has %s %q (%v), want %s: run .ci/deps runtimes", environment, name, got, err, want)
			}
		}
	}
}

func installPython(tr *trial) {
	require.NoError(tr.t, os.CopyFS(tr.dir, os.DirFS("python")))
	source := os.DirFS(filepath.Join(*clients, "python", "src"))
	require.NoError(tr.t, os.CopyFS(filepath.Join(tr.dir, "site-packages"), source))
	tr.env = append(tr.env, "PYTHONPATH="+tr.dir+":"+filepath.Join(tr.dir, "site-packages"))
}

// javascriptInstaller installs the package's tarball in a new project, as a user would. It returns
// a function that copies that project for a trial.
func javascriptInstaller(t *testing.T) func(*trial) {
	project := t.TempDir()
	require.NoError(t, os.CopyFS(project, os.DirFS("javascript")))
	require.NoError(t, os.WriteFile(filepath.Join(project, "package.json"), []byte("{}"), 0o600))

	// Packing writes the types, so parallel tests each need a copy of the source.
	pack := exec.Command("npm", "pack", "--offline", "--pack-destination", project)
	pack.Dir = t.TempDir()
	kit.Run(t, "cp", "-R", filepath.Join(*clients, "javascript")+"/.", pack.Dir)
	out, err := pack.CombinedOutput()
	require.NoError(t, err, "packing needs the compiler from .ci/deps runtimes: "+string(out))
	tarballs, err := filepath.Glob(filepath.Join(project, "*.tgz"))
	require.NoError(t, err)
	kit.Run(t, "npm", "install", "--offline", "--no-audit", "--prefix", project, tarballs[0])

	return func(tr *trial) { require.NoError(tr.t, os.CopyFS(tr.dir, os.DirFS(project))) }
}

// condaVersion returns the version of a package in a conda environment.
func condaVersion(prefix string) func(string) (string, error) {
	return func(name string) (string, error) {
		records, err := os.ReadDir(filepath.Join(prefix, "conda-meta"))
		for _, record := range records {
			rest, found := strings.CutPrefix(record.Name(), name+"-") // VERSION-BUILD.json
			if version, build, _ := strings.Cut(rest, "-"); found && !strings.Contains(build, "-") {
				return version, nil
			}
		}
		return "", err
	}
}
