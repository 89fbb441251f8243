// Package wire encodes and decodes the messages of lockd.v1, the gRPC protocol for clients.
// lockapi/remote is the client and transport/rpc is the server.
//
// Commands and outcomes use the encoding of package fsm, the same as in the log. A [Packer] batches
// them into frames. All other messages are plain protobuf: see proto/lockd/v1/lockd.proto.
//
// The package opens no connections and does not interpret commands.
package wire

//go:generate go tool -modfile=../../../.ci/tools/go.mod buf lint
//go:generate go tool -modfile=../../../.ci/tools/go.mod buf generate
