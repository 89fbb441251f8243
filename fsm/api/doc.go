// Package api defines what clients and lockd's state machine exchange: commands, their results, and
// views of locks, sessions and jobs. It contains no state, and depends on no other module.
//
// Use it to implement a backend (package lockapi/backend), to read a backend's views, or to drive
// the state machine (package fsm). Applications that only take locks use package lockapi.
//
//   - A [Command] is one request. Its [Op] determines which fields are used, and its [Key]
//     identifies it across retries. [Command.Validate] checks it against the limits and a feature
//     [Level].
//   - An [Outcome] is the response to a command, or an event such as the end of a wait. Its
//     [Result] has a [Status] and, for a grant, a fencing [Token].
//   - [LockView], [SessionView] and [JobView] describe the state at one time. A [Change] is what
//     one log entry did to one name.
//   - [AppendCommand] and [AppendOutcome] write the encoding that the network and the log share.
//
// An [Instant] is machine time: the leader's clock, as the log records it. The comment of package
// fsm defines the other terms.
package api
