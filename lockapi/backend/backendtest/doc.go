// Package backendtest tests implementations of backend.Backend. The test of an implementation
// is
//
//	func TestContract(t *testing.T) {
//		backendtest.Run(t, func(t *testing.T) backend.Backend { return open(t) })
//	}
//
// The contract consists of clauses, sorted by subject: each file has a table of them at its
// beginning. Some send single commands (a session), others use lockapi.Client (a user). A clause
// says which of lockapi.Capabilities it needs. A backend that lacks one must refuse what relies on
// it. The storybooks of the lock machine are clauses, too.
//
// All clauses use the same backend, at the same time, with their own names and sessions, except that
// those about Close open another. They check order and results, never speed; a test fails if it
// takes a minute.
package backendtest
