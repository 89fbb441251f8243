# Without protoc-gen-go, whose output would register etcd's names: see doc.go.
version: v2
inputs:
  - directory: proto
    paths: [proto/v3lockpb, proto/v3electionpb]
plugins:
  - local: ["go", "tool", "-modfile=../../../../.ci/tools/go.mod", "protoc-gen-go-grpc"]
    out: .
    opt: module=github.com/lockd-io/lockd/transport/etcd/internal/lockpb
  - local: ["go", "run", "github.com/grpc-ecosystem/grpc-gateway/v2/protoc-gen-grpc-gateway"]
    out: .
    strategy: all
    opt:
      - module=github.com/lockd-io/lockd/transport/etcd/internal/lockpb
      - grpc_api_configuration=proto/paths.yaml
      - omit_package_doc=true
