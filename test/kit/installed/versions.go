// Package installed reports the versions and locations of the third-party software that tests run.
package installed

import (
	"debug/buildinfo"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
)

// Cached returns a path in the directory where `.ci/deps clients` puts software that is not a
// Debian package.
func Cached(path ...string) (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(append([]string{cache, "lockd-clients"}, path...)...), err
}

// Etcd returns the path of the program "etcd" or "etcdctl" in the cache. If it is not there, Etcd
// returns the bare name, which exec looks up in PATH.
func Etcd(name string) string { return cachedOrBare(name, "etcd") }

// AnyEtcd is like Etcd, for a test that also works with etcd 3.4. If `.ci/deps etcd` has built
// nothing, it returns Debian's program, which `.ci/deps debian-etcd` has unpacked.
func AnyEtcd(name string) string {
	if built := Etcd(name); built != name {
		return built
	}
	return cachedOrBare(name, "debian-etcd", "usr", "bin")
}

// cachedOrBare returns the path of a program in a directory of the cache, or else its name.
func cachedOrBare(name string, dir ...string) string {
	path, err := Cached(append(dir, name)...)
	if err != nil {
		return name
	}
	if _, err := os.Stat(path); err != nil {
		return name
	}
	return path
}

// DebianVersion returns a package's upstream version, without Debian's additions.
func DebianVersion(name string) (string, error) {
	out, err := exec.Command("dpkg-query", "--show", "--showformat", "${Version}", name).Output()
	return regexp.MustCompile(`[0-9.]+`).FindString(string(out)), err
}

// NPMVersion returns the version of a package in node_modules.
func NPMVersion(modules string) func(string) (string, error) {
	return func(name string) (string, error) {
		text, err := os.ReadFile(filepath.Join(modules, name, "package.json"))
		if err != nil {
			return "", err
		}
		var about struct{ Version string }
		err = json.Unmarshal(text, &about)
		return strings.TrimPrefix(about.Version, "v"), err
	}
}

// GoVersion returns the version of a module that a program was built with.
func GoVersion(binary string) func(string) (string, error) {
	return func(name string) (string, error) {
		info, err := buildinfo.ReadFile(binary)
		if err != nil {
			return "", err
		}
		i := slices.IndexFunc(info.Deps, func(m *debug.Module) bool { return m.Path == name })
		if i < 0 {
			return "", os.ErrNotExist
		}
		return strings.TrimPrefix(info.Deps[i].Version, "v"), nil
	}
}
