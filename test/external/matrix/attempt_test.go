//go:build linux && external

package matrix

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/installed"
)

// patience ends a client that keeps retrying.
const patience = 2 * time.Minute

// An attempt is one client's use of a deployment.
type attempt struct {
	t       *testing.T
	dir     string // the client's working and home directory
	address string
	url     string
	pages   string // the URL of the dashboard and the metrics
	files   string // "" without TLS
	name    string // of a free lock
	env     []string
}

// tls returns the flags, each followed by ca.pem, cert.pem and key.pem in turn, or nothing.
func (a *attempt) tls(ca, cert, key string) []string {
	if a.files == "" {
		return nil
	}
	return []string{ca + a.files + "/ca.pem", cert + a.files + "/cert.pem", key + a.files + "/key.pem"}
}

// command returns a command whose environment has only what a worker is given.
func (a *attempt) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = a.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + a.dir, "LOCKD_CONFIG=" + os.DevNull}
	cmd.Env = append(cmd.Env, "LOCKD_ENDPOINTS="+a.address)
	cmd.Env = append(cmd.Env, a.tls("LOCKD_CA=", "LOCKD_CERT=", "LOCKD_KEY=")...)
	cmd.Env = append(cmd.Env, a.env...)
	cmd.WaitDelay = time.Second
	return cmd
}

func (a *attempt) run(args ...string) (output string, err error) {
	ctx, cancel := context.WithTimeout(a.t.Context(), patience)
	defer cancel()
	out, err := a.command(ctx, args...).CombinedOutput()
	return string(out), cmp.Or(ctx.Err(), err)
}

// expect is run for a program whose exit code does not show that it has succeeded.
func (a *attempt) expect(want string, args ...string) (output string, err error) {
	output, err = a.run(args...)
	if err == nil && !strings.Contains(output, want) {
		err = fmt.Errorf("the output lacks %q", want)
	}
	return output, err
}

// prepare runs a command that does not use the deployment.
func (a *attempt) prepare(args ...string) {
	output, err := a.run(args...)
	require.NoError(a.t, err, output)
}

func (a *attempt) write(name, text string) {
	path := filepath.Join(a.dir, name)
	require.NoError(a.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(a.t, os.WriteFile(path, []byte(text), 0o600))
}

func (a *attempt) source(path string) string {
	path, err := filepath.Abs("../../../" + path)
	require.NoError(a.t, err)
	return path
}

func (a *attempt) installed(path string) string {
	path, err := installed.Cached(path)
	require.NoError(a.t, err)
	require.FileExists(a.t, path, "run .ci/deps matrix")
	return path
}
