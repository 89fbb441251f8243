//go:build linux

package clients_test

import (
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/golden"
)

func TestStablePython(t *testing.T) {
	dependOn(t, "python/src", "python/tests/names.py")
	checkNames(t, "python", needPython(t), "python/tests/names.py")
}

func TestStableJavaScript(t *testing.T) {
	dependOn(t, "javascript/src", "javascript/test/names.js", "javascript/package.json")
	checkNames(t, "javascript", needNode(t), "javascript/test/names.js")
}

func checkNames(t *testing.T, language, interpreter, script string) {
	golden.Names(t, language, func(w io.Writer) {
		command := exec.Command(interpreter, script)
		command.Env = append(os.Environ(), "PYTHONPATH=python/src")
		command.Stdout, command.Stderr = w, os.Stderr
		require.NoError(t, command.Run())
	})
}
