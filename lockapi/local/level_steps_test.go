//go:build nextlevel && linux

package local_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit"
)

// withClient has the directory open only while use runs.
func withClient(t *testing.T, url string, use func(*lockapi.Client)) {
	t.Helper()
	client, err := lockapi.Open(t.Context(), url, lockapi.Options{})
	require.NoError(t, err)
	use(client)
	require.NoError(t, client.Close(t.Context()))
}

// storeData leaves a value, a min hold and a job's run under a name. It returns the last token.
func storeData(t *testing.T, url, name string) (last lockapi.Token) {
	t.Helper()
	withClient(t, url+"?ephemeral=true", func(client *lockapi.Client) {
		g, err := client.Mutex(name).WithMinHold(time.Hour).TryAcquire(t.Context())
		require.NoError(t, err)
		require.NoError(t, g.StoreEphemeral(t.Context(), "value of "+name))
		require.NoError(t, g.Release(t.Context()))
		run, err := client.Job("job/"+name, yearly()).Start(t.Context(), lockapi.StartOptions{})
		require.NoError(t, err)
		require.NoError(t, run.Finish(t.Context(), job.EndOf(nil)))
		last = run.Token
	})
	return last
}

func requireData(t *testing.T, client *lockapi.Client, name string) {
	t.Helper()
	lock, err := client.Inspect(t.Context(), name)
	require.NoError(t, err)
	require.Equal(t, "value of "+name, lock.Stored.Value)
	_, err = client.Mutex(name).TryAcquire(t.Context())
	require.ErrorIs(t, err, lockapi.ErrNotAcquired, "the minimum hold")
	history, err := client.InspectJob(t.Context(), "job/"+name)
	require.NoError(t, err)
	require.NotNil(t, history.LastSuccess)
}

// A process dies before each statement of a raise. A program without a level can then use the
// directory, and the next raise keeps both the earlier data and that program's. Without -thorough,
// the test tries the statements of level.go, and not those of the functions that they call.
func TestUpgradeKilledAtEachStep(t *testing.T) {
	kit.Large(t)
	binary, steps := buildSteps(t, "nextlevel", []string{"level.go", "compact.go", "log.go", "tail.go"})
	killed := 0
	for step, at := range steps {
		if !*thorough && !strings.HasPrefix(at, "level.go") {
			continue
		}
		for _, records := range []bool{true, false} { // without records, the new log has the old one's name
			t.Run(fmt.Sprint(step, " ", at, " ", records), func(t *testing.T) {
				dir := t.TempDir()
				url, names := "local://"+dir, []string{"after"}
				require.NoError(t, open(t, dir).Close())
				if records {
					storeData(t, url, "before")
					names = append(names, "before")
				}
				trial := stepTrial{binary: binary, role: "raise", dir: dir, step: step, pass: 1, signal: unix.SIGKILL}
				reached, _, err := trial.run()
				require.NoError(t, err)
				if reached {
					killed++
				}
				last := storeData(t, url, "after")
				withClient(t, fmt.Sprint(url, "?level=", api.LevelLatest), func(client *lockapi.Client) {
					for _, name := range names {
						requireData(t, client, name)
					}
					g, err := client.Mutex("next-level").TryAcquire(t.Context())
					require.NoError(t, err)
					require.Greater(t, g.Token, last)
					require.NoError(t, g.Release(t.Context()))
				})
			})
		}
	}
	require.Greater(t, killed, 40, "the process must reach the steps")
}
