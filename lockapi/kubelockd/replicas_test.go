//go:build unix

package kubelockd_test

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/kubelockd"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

func TestMain(m *testing.M) { servers.MainOrReplica(m, operator) }

// operator runs a manager with the default timing. It watches nothing, so it needs no API server.
// The leader holds the kernel's lock on the file args[0], and a second leader would exit.
func operator(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	log.SetLogger(klog.Background())
	client, err := lockapi.Open(ctx, "", lockapi.Options{})
	if err != nil {
		return err
	}
	var options manager.Options
	options.Metrics.BindAddress = "0"
	options.LeaderElection = true
	options.LeaderElectionResourceLockInterface = kubelockd.New(client, "operator")
	options.LeaderElectionReleaseOnCancel = true
	mgr, err := manager.New(&rest.Config{Host: "127.0.0.1:1"}, options)
	if err != nil {
		return err
	}
	if err := mgr.Add(manager.RunnableFunc(func(ctx context.Context) error { return lead(ctx, args[0]) })); err != nil {
		return err
	}
	return mgr.Start(ctx)
}

func lead(ctx context.Context, witness string) error {
	file, err := os.Create(witness)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("two leaders: %w", err)
	}
	fmt.Println("leading")
	<-ctx.Done()
	return nil
}

// Of three managers, the first leader is killed and the second shuts down.
func TestThreeManagers(t *testing.T) {
	cluster := servers.StartLockd(t, 3)
	witness := filepath.Join(t.TempDir(), "witness")
	var managers []*servers.Process
	for range 3 {
		managers = append(managers, cluster.Replica(t, witness))
	}
	for _, m := range managers {
		m.AwaitText(t, "Attempting to acquire")
	}
	nextLeader := func(event string) (leader *servers.Process) {
		began := time.Now()
		kit.WaitFor(t, "a leader after "+event, func() bool {
			for _, m := range managers {
				require.True(t, m.Running(), m.Output())
				if m.Stdout.String() != "" {
					leader = m
				}
			}
			return leader != nil
		})
		t.Logf("a leader %v after %s", time.Since(began), event)
		managers = slices.DeleteFunc(managers, func(m *servers.Process) bool { return m == leader })
		return leader
	}
	nextLeader("the start").Kill()
	nextLeader("the kill").Interrupt()
	nextLeader("the shutdown")
}
