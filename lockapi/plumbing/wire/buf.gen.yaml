# Used by `make proto`. protoc-gen-go comes from the root module, so that it always matches the
# protobuf runtime. The other tools are pinned in .ci/tools/go.mod.
version: v2
clean: true
plugins:
  - local: ["go", "run", "google.golang.org/protobuf/cmd/protoc-gen-go"]
    out: lockdv1
    opt: module=github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1
  - local: ["go", "tool", "-modfile=../../../.ci/tools/go.mod", "protoc-gen-go-grpc"]
    out: lockdv1
    opt: module=github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1
