package wire

import (
	"context"

	"google.golang.org/grpc/metadata"
)

// A hint is an option of a call that travels as gRPC metadata. Nodes of 0.2.0 read these hints, and
// would reject a request that had them as fields.
const (
	// BriefKey is the hint for backend.Query.Brief.
	BriefKey = "lockd-brief"
	// ChainKey is the hint for backend.Query.Chain.
	ChainKey = "lockd-chain"
	// StoresKey is the hint for backend.WatchQuery.Stores.
	StoresKey = "lockd-stores"
)

// Hint returns the context for a call that has the hint if it is wanted.
func Hint(ctx context.Context, key string, wanted bool) context.Context {
	if !wanted {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, key, "true")
}

// HasHint reports whether the call that is being served has a hint.
func HasHint(ctx context.Context, key string) bool {
	values := metadata.ValueFromIncomingContext(ctx, key)
	return len(values) > 0 && values[0] == "true"
}
