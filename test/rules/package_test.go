package rules

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// make package wraps the given programs in every format that this host can build, with the same
// files as a release.
func TestPackage(t *testing.T) {
	t.Chdir(treeRoot)
	kit.Large(t)
	const program = "#!/bin/sh\necho 'lockd version v1.2.3-rc-1 (go1.26.0 linux/amd64)'\n"
	from := writeFiles(t, map[string]string{"lockd": program, "lockd-jepsen": program})
	kit.Run(t, "chmod", "-R", "u+x", from)
	dir := t.TempDir()
	kit.Run(t, "packaging/package", from, dir)
	config, err := os.ReadFile("packaging/goreleaser.yaml")
	require.NoError(t, err)
	installed := func(format string) []string {
		paths := []string{"/usr/bin/lockd", "/usr/bin/lockd-jepsen"}
		for _, m := range regexp.MustCompile(`dst: (/[^,}]+)(?:, packager: (\w+))?`).FindAllSubmatch(config, -1) {
			if only := string(m[2]); only == "" || only == format {
				paths = append(paths, string(m[1]))
			}
		}
		return paths
	}
	for tool, c := range map[string]struct {
		list string
		want []string
	}{
		"tar": {"tar tzf lockd_1.2.3~rc.1_linux_amd64.tar.gz",
			[]string{"/lockd", "/lockd.service", "/lockd.yaml", "/LICENSES", "/lockd.1", "/completion/lockd.zsh",
				"/lockd-jepsen", "/lockd-jepsen.1", "/completion/lockd-jepsen.zsh", "/examples/myapp.service"}},
		"dpkg-deb": {"dpkg-deb -c lockd_1.2.3~rc.1_amd64.deb", installed("deb")},
		"rpmbuild": {"rpm -qlp lockd-1.2.3~rc.1-1.*.rpm", installed("rpm")},
	} {
		if _, err := exec.LookPath(tool); err != nil {
			continue
		}
		cmd := exec.Command("sh", "-c", c.list)
		cmd.Dir = dir
		listed, err := cmd.CombinedOutput()
		require.NoError(t, err, string(listed))
		for _, path := range c.want {
			if !strings.Contains(string(listed), path+"\n") {
				t.Errorf("%s: no %s in\n%s", c.list, path, listed)
			}
		}
	}
}

// make release prints its estimate before the slow work starts, which fails here at the first step.
func TestReleaseAnnouncesDuration(t *testing.T) {
	t.Chdir(treeRoot)
	dir := writeFiles(t, map[string]string{"git": "#!/bin/sh\nexit 1\n"})
	require.NoError(t, os.Chmod(filepath.Join(dir, "git"), 0o700))
	cmd := exec.Command("packaging/release")
	cmd.Env = append(os.Environ(), "PATH="+dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if err == nil || !regexp.MustCompile(`about \d+ minutes`).Match(out) {
		t.Errorf("got %v\n%s\nwant an estimate in minutes, and then a failure", err, out)
	}
}
