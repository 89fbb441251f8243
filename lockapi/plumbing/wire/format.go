package wire

import (
	"strconv"

	"google.golang.org/grpc/metadata"

	"github.com/lockd-io/lockd/fsm/api"
)

// FormatKey is the gRPC metadata key for api.FormatVersion.
const FormatKey = "lockd-format"

// ForgetsKey is the gRPC metadata key with which a node sends the text of backend.Forgetter.
const ForgetsKey = "lockd-forgets"

// Format returns the metadata that both ends of a stream send. Its commands and outcomes are in the
// log's encoding, so another build could take them for different ones.
func Format() metadata.MD {
	return metadata.Pairs(FormatKey, strconv.FormatUint(api.FormatVersion, 10))
}

// CheckFormat returns an error that wraps api.ErrFormat unless the other end has sent Format.
func CheckFormat(from metadata.MD) error {
	var version uint64 // unknown, unless it can be parsed
	if values := from.Get(FormatKey); len(values) == 1 {
		version, _ = strconv.ParseUint(values[0], 10, 32)
	}
	return api.CheckFormat(version)
}
