package api

import "errors"

// LevelFirst is the feature level of a cluster before its first OpLevel.
//
// During a rolling upgrade, two builds apply the same log and must produce the same state and
// outcomes. Any change in how a build handles the same bytes (a new command, a new result, a bug
// fix) therefore takes effect only at a new level. OpLevel raises the level of a state once every
// node supports it.
const LevelFirst Level = 1

// ErrLevel is wrapped by the errors of decoders and Restore if the data was written at a feature
// level that this build does not support. The data is not corrupt: a newer build can read it.
var ErrLevel = errors.New("a newer build of lockd is required")
