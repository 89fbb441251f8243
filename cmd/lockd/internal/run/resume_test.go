package run

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/lockapi/mem"
)

func TestResume(t *testing.T) {
	service := mem.New()
	client, err := lockapi.New(service, lockapi.Options{})
	require.NoError(t, err)
	defer service.Close()
	defer client.Close(t.Context())
	grant, err := client.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	ticket, err := grant.Detach(t.Context(), time.Hour)
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "ticket")
	require.NoError(t, os.WriteFile(file, []byte(ticket+"\n"), 0o600))
	t.Setenv("LOCKD_HOLD_KEY", "a pipeline's")

	resume := "--resume " + file
	for _, c := range []struct {
		line, script string
		code         int
		says         string
	}{
		{"--resume " + ticket, "true", cli.ExitUsage, "pass it on standard input"},
		{"--resume " + ticket[8:], "true", cli.ExitUsage, "cannot read the ticket's file: no such file"},
		{"--resume " + os.DevNull, "true", cli.ExitUsage, "malformed ticket: it is empty"},
		{"--resume - " + ticket, "true", cli.ExitUsage, "takes no NAME"},
		{resume + " --wait 1s", "true", cli.ExitUsage, "cannot be combined with --wait"},
		{resume + " --dry-run", "true", cli.ExitUsage, "cannot be combined with --dry-run"},
		{resume + " --hold-key k", "true", cli.ExitUsage, "cannot be combined with --hold-key"},
		{resume, "echo $LOCKD_NAME; exit 7", 7, "^x\n"},
		{resume, "kill -KILL $$", 137, ""},
		{resume + " --max-run 1ms", "exec sleep 600", cli.ExitTimedOut, ""},
		{resume + " --ok-exit 3", "exit 3", 0, "^$"},
		{resume, "echo ran", cli.ExitNotHeld, `^"x": hold ended: `},
	} {
		output, err := execute(t, service.Another(), c.line, c.script)
		code := 0
		if err != nil {
			code, output = cli.ExitCode(err), output+err.Error()
		}
		require.Equal(t, c.code, code, "%s: %s", c.line, output)
		require.Regexp(t, c.says, output)
		require.NotContains(t, output, ticket[8:30])
	}
}

func TestResumeNamesOnlyKnownFlags(t *testing.T) {
	for _, group := range notWithResume {
		for flag := range strings.FieldsSeq(group.flags) {
			require.NotNil(t, Command().Flags().Lookup(flag), flag)
		}
	}
}

func TestResumedRunSucceedsOnlyUnderValidLease(t *testing.T) {
	locks := locktest.New(t)
	grant, err := locks.Client().Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	_, end := resumedEnd(grant, child.Result{Lost: true}, job.End{Result: job.OK})
	require.Equal(t, job.Interrupted, end.Result, "the lease was about to expire")
	locks.Lose("x")
	result, _ := resumedEnd(grant, child.Result{}, job.End{Result: job.OK})
	require.True(t, result.Lost)
}
