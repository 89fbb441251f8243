//go:build root && external && long

package kubernetes

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const forwardToFarm = "kubectl port-forward pod/farm-0 7600"

// show runs commands that must succeed, and logs them with their output.
func (f *farm) show(script string) {
	f.Helper()
	for command := range strings.Lines(script) {
		command = strings.TrimSpace(command)
		f.Logf("%s\n$ %s\n%s", time.Now().UTC().Format(time.TimeOnly), command, f.run(command))
	}
}

// rollOut replaces every coordinator and every worker.
func (f *farm) rollOut() {
	f.show("kubectl rollout restart statefulset/farm deployment/farm-worker")
	f.settle(3)
}

func (f *farm) scale(sizes ...int) {
	for _, size := range sizes {
		f.show(fmt.Sprint("kubectl scale statefulset/farm --replicas=", size))
		f.settle(size)
	}
}

// scaleOutAndIn goes to five replicas, and back to three when the other two are a quorum.
func (f *farm) scaleOutAndIn() {
	f.scale(5)
	f.show("kubectl delete pod farm-0 farm-1") // they hand their votes to the new pods
	f.settle(5)
	require.Subset(f, liveVoters(f.cluster), []string{"farm-3", "farm-4"})
	f.scale(3)
}

func (f *farm) restart() {
	recall := f.leaveState()
	f.show(stopAll("farm"))
	f.scale(3)
	recall()
}

// restore saves a backup from outside the cluster, destroys all volumes, and restores the backup.
func (f *farm) restore() {
	lost, recall := f.cluster.ClusterID, f.leaveState()
	disconnect := f.forward(forwardToFarm)
	// The backup has a build's tickets, which no worker will resume after the restore.
	f.Log(f.await(`lockd snapshot save farm.backup --endpoints-only
		lockd snapshot restore farm.backup --dry-run | grep ^licenses`))
	disconnect()

	f.show("lockd snapshot restore farm.backup --dry-run\n" + stopAll("farm") + `kubectl delete pvc -l app=farm
		kubectl set env statefulset/farm LOCKD_AWAIT_BACKUP=true`)
	erased := time.Now()
	f.show(`kubectl scale statefulset/farm --replicas=3
		kubectl rollout status statefulset/farm --timeout=5m`)
	f.checkAwaitsBackup(erased)

	disconnect = f.forward(forwardToFarm)
	f.show(`lockd status --endpoints-only || echo "exit code $?"
		lockd snapshot restore farm.backup --endpoints-only
		lockd ls --endpoints-only`)
	disconnect()
	f.settle(3)
	require.Contains(f, f.cluster.Predecessors, lost)

	f.show("kubectl set env statefulset/farm LOCKD_AWAIT_BACKUP-")
	f.settle(3)
	recall()
}

// checkAwaitsBackup checks that every coordinator refuses builds, and says why. That takes longer
// than the wait of a new cluster, after which one without AwaitBackup would grant locks.
func (f *farm) checkAwaitsBackup(since time.Time) {
	for _, p := range coordinators(pods(f.T)) {
		err := f.requests.send(http.MethodPost, p.url()+"/builds/early")
		require.ErrorContains(f, err, "backup")
		f.Logf("%s: %v", p.Metadata.Name, err)
	}
	for _, work := range []string{"building", "freezing", "polling"} {
		require.Empty(f, holdsOf(work, f.linesSince(since)), "a lock was granted before the restore")
	}
}

// leaveState stores a value, and parks a device's lock. recall checks that both have lasted, and
// that no build has used the device meanwhile.
func (f *farm) leaveState() (recall func()) {
	const device = "device/3"
	var ticket string
	f.withClient(func(ctx context.Context, client *lockapi.Client) {
		grant, err := client.Mutex(device).Acquire(ctx)
		require.NoError(f, err)
		require.NoError(f, grant.Store(ctx, f.Name()))
		ticket, err = grant.Detach(ctx, time.Hour)
		require.NoError(f, err)
	})
	parked := time.Now()
	return func() {
		require.Empty(f, buildsOn(device, holdsOf("building", f.linesSince(parked))), "a build has used the device")
		f.withClient(func(ctx context.Context, client *lockapi.Client) {
			stored, err := client.Load(ctx, device)
			require.NoError(f, err)
			require.Equal(f, f.Name(), stored.Value)
			grant, err := client.Resume(ctx, ticket)
			require.NoError(f, err)
			require.NoError(f, grant.Release(ctx))
		})
	}
}

func (f *farm) withClient(use func(context.Context, *lockapi.Client)) {
	ctx, cancel := context.WithTimeout(f.Context(), stuckAfter)
	defer cancel()
	fleet := certs.Fleet{Name: os.Getenv("LOCKD_FLEET_NAME"), Key: []byte(os.Getenv("LOCKD_FLEET_KEY"))}
	credentials, err := fleet.Client("test")
	require.NoError(f, err)
	backend, err := remote.Open(strings.Split(endpointsOf(pods(f.T)), ","), remote.Options{Credentials: credentials})
	require.NoError(f, err)
	defer backend.Close()
	client, err := lockapi.New(backend, lockapi.Options{})
	require.NoError(f, err)
	use(ctx, client)
	require.NoError(f, client.Close(ctx))
}
