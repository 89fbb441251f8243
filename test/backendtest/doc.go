// Package backendtest tests implementations of backend.Backend:
//
//	func TestContract(t *testing.T) {
//		backendtest.Run(t, func(t *testing.T) backend.Backend { return open(t) })
//	}
//
// The contract consists of clauses, which run as subtests, grouped by subject. Each clause states
// which capabilities it needs, and a backend that lacks one must reject the requests that rely on
// it.
//
// All clauses run concurrently against one backend, with their own names and sessions; only those
// about Close open another. They check order and results, never speed. A test fails if it takes a
// minute.
//
// A backend that keeps its locks in another service must also pass RunLosses, and without
// fair queues RunWriters.
package backendtest
