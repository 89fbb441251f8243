package gocronlockd_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/gocronlockd"
	"github.com/lockd-io/lockd/lockapi/job"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

func TestMain(m *testing.M) { servers.MainOrReplica(m, replica) }

// replica runs a scheduler with the adapter args[0], whose ticks are args[1] seconds late. Among
// the replicas that share the directory args[2], the first run hangs and the second fails.
func replica(args []string) error {
	const schedule, skew = "*/10 * * * * *", 2400 * time.Millisecond
	ctx := context.Background()
	client, err := lockapi.Open(ctx, "", lockapi.Options{})
	if err != nil {
		return err
	}
	report := func(context.Context, lockapi.Token) error {
		switch {
		case os.Mkdir(filepath.Join(args[2], "first"), 0o700) == nil:
			fmt.Println("run hangs")
			select {}
		case os.Mkdir(filepath.Join(args[2], "second"), 0o700) == nil:
			fmt.Println("run fails")
			return errors.New("out of paper")
		}
		fmt.Println("run succeeds")
		return nil
	}
	task := gocronlockd.NewTask(client, "report", job.Spec{Schedule: schedule}, report)
	options := []gocron.SchedulerOption{gocron.WithMonitor(tickPrinter{})}
	switch args[0] {
	case "locker":
		options = append(options, gocron.WithDistributedLocker(gocronlockd.NewLocker(client, "jobs/", skew)))
		task = gocron.NewTask(report, lockapi.Token(0))
	case "elector":
		options = append(options, gocron.WithDistributedElector(gocronlockd.NewElector(client, "jobs", skew)))
		task = gocron.NewTask(report, lockapi.Token(0))
	}
	scheduler, err := gocron.NewScheduler(options...)
	if err != nil {
		return err
	}
	if _, err := scheduler.NewJob(gocron.CronJob(args[1]+schedule[1:], true), task); err != nil {
		return err
	}
	scheduler.Start()
	select {}
}

// A tickPrinter prints a line when gocron has finished a tick, with or without a run.
type tickPrinter struct{}

func (tickPrinter) IncrementJob(uuid.UUID, string, []string, gocron.JobStatus) { fmt.Println("ticked") }

func (tickPrinter) RecordJobTiming(time.Time, time.Time, uuid.UUID, string, []string) {}

// No other replica runs the job until the one that runs it is killed.
func TestThreeSchedulers(t *testing.T) {
	t.Setenv("TZ", "UTC")
	for _, adapter := range []string{"task", "locker", "elector"} {
		t.Run(adapter, func(t *testing.T) {
			cluster, dir := servers.StartLockd(t, 3), t.TempDir()
			var replicas []*servers.Process
			for late := range 3 {
				replicas = append(replicas, cluster.Replica(t, adapter, strconv.Itoa(late), dir))
			}
			printed := func(text string) int {
				return slices.IndexFunc(replicas, func(p *servers.Process) bool {
					require.True(t, p.Running(), p.Output())
					return strings.Contains(p.Stdout.String(), text)
				})
			}
			kit.WaitFor(t, "a run", func() bool { return printed("run hangs") >= 0 })
			i := printed("run hangs")
			runner := replicas[i]
			replicas = slices.Delete(replicas, i, i+1)
			for _, p := range replicas {
				before := p.Stdout.String()
				p.Await(t, "another tick", func() bool { return p.Stdout.String() != before })
			}
			require.Negative(t, printed("run"), "two replicas ran the job at the same time")
			runner.Kill()
			kit.WaitFor(t, "a success", func() bool { return printed("run succeeds") >= 0 })
			if adapter == "task" {
				checkHistory(t, cluster)
			}
		})
	}
}

func checkHistory(t *testing.T, cluster *servers.Lockd) {
	client, err := lockapi.Open(t.Context(), "lockd://"+cluster.Nodes.Endpoints(), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	want := []job.Result{job.Lost, job.Failed, job.OK, job.OK}
	var runs []job.Run
	kit.WaitFor(t, "four results", func() bool {
		runs = history(t, client)
		return len(runs) >= len(want) && runs[len(want)-1].Result != job.Running
	})
	for i, result := range want {
		require.Equal(t, result, runs[i].Result, "run %d is not %v: %+v", i, result, runs)
	}
	require.Equal(t, "out of paper", runs[1].Output)
	require.Greater(t, runs[3].Slot, runs[2].Slot, "a slot succeeded twice")
}
