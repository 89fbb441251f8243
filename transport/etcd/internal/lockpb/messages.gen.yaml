version: v2
inputs:
  - directory: proto
    paths: [proto/lockd]
plugins:
  - local: ["go", "run", "google.golang.org/protobuf/cmd/protoc-gen-go"]
    out: .
    opt: module=github.com/lockd-io/lockd/transport/etcd/internal/lockpb
