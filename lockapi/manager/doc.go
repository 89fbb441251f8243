// Package manager provides named locks, for applications that configure their locks in one place
// and acquire them by name.
//
//	stock := manager.Service{Name: "stock", Client: stockClient}
//	bank := manager.Service{Name: "bank", Client: bankClient}
//
//	locks := manager.New()
//	err := errors.Join(
//		locks.Register("shelf", stock, lockapi.Exclusive("shelf/7")),
//		locks.Register("prices", stock, lockapi.Shared("prices")),
//		locks.Register("account", bank, lockapi.Exclusive("account/3")),
//	)
//	if err != nil { ... }
//
//	names := []string{"shelf", "prices", "account"}
//	err = locks.Do(ctx, names, func(ctx context.Context, hold *manager.Hold) error {
//		return work(ctx, hold.Token("shelf")) // ctx is canceled if any of the locks is lost
//	})
//
// To hold locks beyond one function, call AcquireAll, and work under Hold.Context. Hold.Release
// frees the locks of one acquire, and no other caller's. Call it after a loss too: see
// lockapi.Grant.
//
// A manager registers specs rather than Mutexes, because it acquires a service's locks in one
// request, which cannot have several max holds or reentrant owners. For either, use
// lockapi.Client.All.
//
// # Several locks
//
// AcquireAll acquires all its locks or none. It sends one command per service (lockapi.Client.All),
// in order of Service.Name. Managers therefore cannot deadlock, even across programs, provided that
// the programs
//
//   - use the same Name for the same service, and
//   - hold no other locks while they wait in AcquireAll.
//
// Python's LockManager takes one lock at a time, in the order of their names. It can hold x and
// request y behind an AcquireAll of both, which waits for x. A cluster resolves that by letting the
// nested request pass, and so do local:// and mem://. These cases differ:
//
//   - On a name whose queue etcd clients see, the nested request fails with
//     lockapi.ErrDeadlock instead. Python's manager then releases its locks, and starts over.
//   - On redis:// and etcd://, an AcquireAll that waits for x does not block y, so no cycle forms.
//   - On Redis Cluster, locks in different hash slots fail with lockapi.ErrUnsupported.
//
// A request for several locks never passes. That is why a manager has one Client per service.
//
// While AcquireAll waits for one service, it holds the locks of the preceding ones. Use ctx to
// bound the wait.
//
// # Statistics
//
// Manager.Stats counts each lock's activity on its service. If AcquireAll fails on its second
// service, the first service's locks count as acquired and released. An acquire is counted when it
// ends, from its lockapi.Report. Package manager/prometheus exports the statistics.
package manager
