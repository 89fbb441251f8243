// Package fence makes resources reject writes from earlier lock holders.
//
// A holder can be paused, lose its lock, and then resume and write while another process holds the
// lock. No lock service can prevent that, but the resource can. Each hold has a fencing token that
// is higher than all earlier ones (lockapi.Grant.Token). These helpers remember the highest token
// and reject lower ones with ErrStale:
//
//   - for a row in a SQL database: Table.Claim, in the transaction that changes the row
//   - for a file: ReadFile and WriteFile
//   - for an HTTP service: Handler, and SetToken for its clients
//
// All writers must use them. A write that bypasses them is not rejected.
//
// In a read-modify-write, present the token on the read as well. Otherwise an earlier holder can
// write after your read, and you overwrite that with a result based on stale data. All three
// helpers support this: Claim precedes the first query, ReadFile takes a token, and Handler
// requires one for reads.
//
// If you use Mutex.WithCache, keep one fence for each lock name: a cached lock's tokens increase
// only within its name.
//
// Use this package only with exclusive locks. Concurrent holders of a shared lock or a semaphore
// have different tokens and would fence each other.
package fence
