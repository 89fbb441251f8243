// Package fence makes resources reject writes from earlier lock holders.
//
// A holder can be paused, lose its lock, and then resume and write while another process holds the
// lock. No lock service can prevent that, but the resource can. Each hold has a fencing token that
// is higher than all earlier ones (lockapi.Grant.Token). These helpers remember the highest token
// and reject lower ones with ErrStale:
//
//   - for a row in a SQL database: Table.Claim or ClaimPgx, in the transaction that changes it
//   - for a file: ReadFile and WriteFile
//   - for an HTTP service: Handler, and SetToken for its clients
//
// In a read-modify-write, present the token on the read as well. Otherwise an earlier holder can
// write after your read, and you overwrite that with a result based on stale data.
//
// Use this package only with exclusive locks. Concurrent holders of a shared lock or a semaphore
// have different tokens and would fence each other.
//
// # Safety
//
// Invariant: after a read or write with a token, no lower token writes.
//
// Assumptions:
//
//   - The check and the access are under one lock. Enforced by the row's lock, section and
//     lockFile.
//   - An access stores its token first, or fails with an error that is neither fs.ErrNotExist nor
//     sql.ErrNoRows. Enforced by withAccess, section and Table.Claim, which also rolls back.
//   - A writer that has lost its file lock cannot rename. Enforced by access.run and access.write,
//     provided that it can no longer write the token file either.
//   - That proviso holds, every writer uses the fence, and stored tokens are kept. Left to the
//     user: "Protect a resource" in docs/guide/fencing.md.
package fence
