// Command kubernetes is the adapter for client-go's leader election on a Lease.
package main

import (
	"context"
	"time"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/lockd-io/lockd/jepsen/adapters/internal/adapter"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func main() {
	variant := func(name string, release bool, settings string) adapter.Variant {
		return adapter.Variant{Connect: connect(release), Service: clientdriver.Service{
			Name: name, Version: adapter.Library("k8s.io/client-go"), Settings: settings,
			Advice: "https://pkg.go.dev/k8s.io/client-go/tools/leaderelection",
		}}.WithScript(1, "kubernetes/server.sh")
	}
	adapter.Serve(map[string]adapter.Variant{
		"default": variant("Kubernetes lease", false, "One host with kube-apiserver and etcd; clock jumps reach only "+
			"etcd. client-go's usual 15 s, 10 s and 2 s, scaled to the TTL. The leader works until its context ends."),
		"release": variant("Kubernetes lease, ReleaseOnCancel", true, "The same with `ReleaseOnCancel`, as in "+
			"client-go's example."),
	})
}

// A campaign is one run of an elector. It spans acquires that time out, because a candidate must
// watch a lease for its whole duration before it may take over.
type campaign struct {
	leading chan context.Context
	resign  context.CancelFunc
	ended   chan struct{}
}

func connect(release bool) adapter.Connect {
	return func(_ context.Context, c adapter.Config) (adapter.Acquire, error) {
		leases, err := coordination.NewForConfig(&rest.Config{
			Host: "https://" + c.Hosts[0] + ":6443", BearerToken: "test", TLSClientConfig: rest.TLSClientConfig{Insecure: true},
			Timeout: c.TTL / 3, // half of the renew deadline, as in resourcelock.NewFromKubeconfig
		})
		var pending *campaign
		return func(_ context.Context, name string, wait time.Duration) (*adapter.Grant, error) {
			if pending == nil {
				pending = run(c.TTL, release, &resourcelock.LeaseLock{Client: leases,
					LeaseMeta:  meta.ObjectMeta{Namespace: "default", Name: name},
					LockConfig: resourcelock.ResourceLockConfig{Identity: c.Name}})
			}
			select {
			case leading := <-pending.leading:
				won := pending
				pending = nil
				return &adapter.Grant{
					Check:   func(context.Context) (bool, error) { return leading.Err() == nil, nil },
					Release: func(context.Context) error { won.resign(); <-won.ended; return nil },
				}, nil
			case <-time.After(wait):
				return nil, nil
			}
		}, err
	}
}

func run(ttl time.Duration, release bool, lock resourcelock.Interface) *campaign {
	ctx, resign := context.WithCancel(context.Background())
	c := &campaign{leading: make(chan context.Context, 1), resign: resign, ended: make(chan struct{})}
	go func() {
		defer close(c.ended)
		leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock: lock, LeaseDuration: ttl, RenewDeadline: ttl * 10 / 15, RetryPeriod: ttl * 2 / 15, ReleaseOnCancel: release,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(leading context.Context) { c.leading <- leading },
				OnStoppedLeading: func() {},
			},
		})
	}()
	return c
}
