package main

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

func TestVariablesOfRemovedProtections(t *testing.T) {
	// Without the refusal, each command still ends by itself, and opens no port.
	backend := " --backend=local://" + t.TempDir()
	run, hold, free := "run"+backend+" x -- true", "hold"+backend+" x --for=1s", "free"+backend+" x"
	for _, c := range []struct {
		variable, value, command string
		refused                  bool
	}{
		{"LOCKD_GUARD", "lock:", "serve --check", true},
		{"LOCKD_GUARD", "lock:", "dev --listen=nowhere", true},
		{"LOCKD_GUARD", "", "serve --check", false},
		{"LOCKD_GUARD", "lock:", run, false},
		{"LOCKD_PREFIX", "true", run, true},
		{"LOCKD_PREFIX", "1", hold, true},
		{"LOCKD_PREFIX", "true", free, true},
		{"LOCKD_PREFIX", "false", run, false},
		{"LOCKD_PREFIX", "nightly/", run, false},
		{"LOCKD_PREFIX", "true", "jobs" + backend, false},
	} {
		args := strings.Fields(c.command)
		t.Run(c.variable+"="+c.value+" "+args[0], func(t *testing.T) {
			t.Setenv(c.variable, c.value)
			var stderr strings.Builder
			code := execute(args, io.Discard, &stderr)
			if c.refused {
				assert.Equal(t, cli.ExitUsage, code)
				assert.Regexp(t, "^lockd: "+c.variable+" .* were removed.* unset the variable", stderr.String())
			} else {
				assert.NotContains(t, stderr.String(), "were removed")
			}
		})
	}
}

func TestRemovedRedisPassword(t *testing.T) {
	refused := func(args ...string) {
		var stderr strings.Builder
		assert.Equal(t, cli.ExitUsage, execute(append([]string{"serve", "--check"}, args...), io.Discard, &stderr))
		assert.Regexp(t, `password was removed.* Use --policy.* lockd auth-token FILE`, stderr.String())
	}
	refused("--redis-password-file", "secret")
	t.Setenv("LOCKD_REDIS_PASSWORD_FILE", "secret")
	refused()
}
