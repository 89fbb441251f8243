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
//	hold, err := locks.AcquireAll(ctx, "shelf", "prices", "account")
//	if err != nil { ... } // nothing is held
//	defer hold.Release(context.Background())
//
//	held, cancel := hold.Context(ctx)
//	defer cancel()
//	work(held, hold.Token("shelf"))
//
// For the guarantees of lockapi.Mutex.Do, call hold.Grant("shelf").Do, which covers all the hold's
// locks of that service.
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
// Ordering clients or individual locks would not be enough, because locks are granted in FIFO
// order: a caller that holds x and requests y queues behind an earlier request for both x and y,
// which waits for x. That is why a manager has one Client per service.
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
