// Package access authorizes client requests and keeps the audit log.
//
//   - A [Policy] is a file that defines identities and their rights on lock names.
//   - An [Identity] authenticates with a certificate or an auth token. The policy stores only the
//     auth token's SHA-256.
//   - A [Caller] is the client behind a connection. It consults an [Authorizer] for each command.
//   - A [Need] is the right that an action requires. [Needs] lists them all, and an unlisted action
//     is rejected.
//   - The [Audit] log has a line for each denial and each operator action.
//
// For example:
//
//	authorizer, err := access.Open(access.Options{Policy: "/etc/lockd/policy.yaml"})
//	...
//	who := authorizer.Caller("HTTP", conn.RemoteAddr(), conn).With(authToken)
//	if err := who.Check("POST /v1/locks/{name}/acquire", name); err != nil {
//		// err is a *Denied, and is already in the audit log. Respond with it.
//	}
//
// A certificate can limit its client to reading or to acquiring. No policy, auth token or password
// lifts that limit, and it applies without a policy too. So always ask the Caller, and never infer
// rights from the absence of a policy.
//
// Anything that the policy does not allow is denied. A policy change applies to open connections
// from their next command. A client keeps the locks that it holds, but if its identity was removed,
// it can no longer renew its session.
package access
