package kit

import "github.com/lockd-io/lockd/test/kit/logbuffer"

// A LogBuffer is a log that is safe to read while it is being written. The zero value is empty.
type LogBuffer = logbuffer.Buffer
