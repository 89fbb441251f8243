// Package lockpb defines etcd's lock and election services, with the same method names, JSON paths
// and encoding. etcd publishes them only in its server module, whose many requirements every user
// of lockd would inherit.
//
// A program may link etcd's v3lockpb and v3electionpb too, and protobuf panics if a name is
// registered twice. So the messages, whose names never appear on the wire, are in a protobuf
// package of our own. The services keep etcd's names, but get no descriptors and register nothing.
// As a result, gRPC reflection lists them but cannot describe them.
//
// test/external/linked/etcdserver checks these definitions against etcd's.
package lockpb

//go:generate go tool -modfile=../../../../.ci/tools/go.mod buf generate --template messages.gen.yaml
//go:generate go tool -modfile=../../../../.ci/tools/go.mod buf generate --template services.gen.yaml
