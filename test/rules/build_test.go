//go:build unix

package rules

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fakeGo downloads for an hour, and then compiles $STALE packages and two programs. One program is
// ready halfway.
const fakeGo = `#!/bin/sh
if [ "$1" = list ]; then
	echo "go: downloading example.com/m" >&2
	echo 3600 >"$CLOCK"
	yes stale | head -n "$STALE"
	printf 'program m/cmd/%s\n' one two
	exit
fi
for i in $(seq "$STALE"); do
	echo "m/package$i"
	[ "$i" != $((STALE / 2)) ] || echo m/cmd/one
done
[ -z "$ERROR" ] || { echo "$ERROR"; exit 1; }
echo m/cmd/two
`

// fakeDate advances by a second whenever it is read, and so with every package.
const fakeDate = `#!/bin/sh
read -r now <"$CLOCK"
echo $((now + 1)) | tee "$CLOCK"
`

func fakeBuild(t *testing.T, variables ...string) (output string, err error) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), []byte(fakeGo), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "date"), []byte(fakeDate), 0o755))
	build := exec.Command(".ci/build", "./cmd/one", "./cmd/two")
	build.Env = append(variables, "PATH="+dir+":"+os.Getenv("PATH"), "CLOCK="+filepath.Join(dir, "clock"))
	text, err := build.CombinedOutput()
	return string(text), err
}

func TestBuildProgress(t *testing.T) {
	t.Chdir(treeRoot)
	_, err := os.ReadFile(".ci/build") // so that go test's cache notices a change
	require.NoError(t, err)

	output, err := fakeBuild(t, "STALE=145")
	assert.NoError(t, err)
	assert.Equal(t, `go: downloading example.com/m
Compiling package 1 of 145.
Compiling package 21 of 145.
Compiling package 41 of 145, about 2 min left.
Compiling package 61 of 145, about 80 s left.
Compiling package 81 of 145, about 60 s left.
Compiling package 101 of 145, about 40 s left.
Compiling package 121 of 145, about 20 s left.
Compiling package 141 of 145.
Linking.
Built bin/one and bin/two.
`, output)

	output, err = fakeBuild(t, "STALE=0")
	assert.NoError(t, err)
	assert.Equal(t, "go: downloading example.com/m\nBuilt bin/one and bin/two.\n", output)

	output, err = fakeBuild(t, "STALE=3", "ERROR=a.go:1:1: wrong")
	assert.Error(t, err)
	assert.Equal(t, "go: downloading example.com/m\na.go:1:1: wrong\n", output)
}

// A source archive has no history. The targets that need it must say so before they build anything.
func TestMakeAsksForAClone(t *testing.T) {
	t.Chdir(treeRoot)
	makefile, err := os.ReadFile("Makefile")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "Makefile"), makefile, 0o644))
	for _, target := range []string{"bench", "lint", "nightly", "package", "release", "test-system", "test-upgrade"} {
		command := exec.Command("make", "-C", dir, target)
		command.Env = []string{"PATH=" + os.Getenv("PATH")}
		output, err := command.CombinedOutput()
		assert.Error(t, err, target)
		assert.Contains(t, string(output), "make "+target+" needs a clone")
	}
}
